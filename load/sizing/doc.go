// Package sizing turns a few load tests of a scenario into the machines for any number of people.
//
//	Test (empty, resting, busy, wider) ──▶ Cost of each ──▶ Model ──▶ Plan ──▶ tables
//
// A nearly idle node wakes for each small job, so it costs far more for a person than a busy one does. The model therefore
// takes what people do from a test in which they act several times as often, and what it costs to hold them from a test in
// which they do nothing.
//
// The package only computes. It runs no test and stores nothing.
package sizing
