// Package merge defines how copies of a user are merged, and the digests that show whether two copies are equal. It is
// pure, and shared by the store on disk and the one in memory.
//
// Copies may be merged in any order and any number of times. For each element the newer stamp wins, and for the state
// the greater version. An element that ended long ago is dropped and not accepted again, so that two nodes that prune
// at different times do not keep sending it to each other.
//
// A digest is a sum modulo 2^64, with one term for each element, state version and feed origin, so it can be updated
// incrementally. Terms depend on keys and stamps but not on values, so renewing a lease does not change a digest.
package merge
