// Package cli is the command line of the load tester, for the program loadtest and
// for "rollcall loadtest".
//
// It owns flags, signals, files and the exit code: 0 when every objective holds,
// 1 when one does not, 2 when the test could not be carried out or is not valid.
// All else is in the packages under load.
package cli
