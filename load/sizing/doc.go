// Package sizing turns a few load tests of a scenario into the machines for any number of people.
//
//	Test (few, resting, plain, busy, wider) ──▶ Cost of each ──▶ Model ──▶ Plan ──▶ tables
//
// A nearly idle node wakes for each small job, so it costs far more for a person than a busy one does. The model therefore
// takes the cost of further people from a test in which everybody acts several times as often.
//
// The package only computes. It runs no test and stores nothing.
package sizing
