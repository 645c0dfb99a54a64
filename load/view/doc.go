// Package view shows a running load test as a live table in a terminal, or as plain lines elsewhere, and prints the
// verdict at the end.
//
// It only formats output. The run calls it once a second, and it never queries or delays the run.
package view
