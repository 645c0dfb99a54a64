// Package sizing owns the cost model of a cluster: its fit to load tests, the number and size of nodes that follow
// from it, and the tables of docs/sizing.md.
//
// It only computes. It never runs a test and stores nothing, so it promises nothing about order or durability.
package sizing
