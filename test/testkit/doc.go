// Package testkit has what the tests of all packages share: the choice of a tier, waiting for a condition, free ports,
// and running outside programs. Its subpackages have the in-memory network and the start of nodes.
//
// A test belongs to one of four tiers, which CONTRIBUTING.md describes. An ordinary test runs everywhere. One that calls
// [Slow] is left out of go test -short. One in a file with the build tag integration or long runs in make check or in
// make long.
//
// Only tests and their support import this package, and it imports nothing of the project.
package testkit
