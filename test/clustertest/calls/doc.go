// Package calls makes up what anybody may legally send to a node.
//
// A plan is a list of calls that follows from its seed alone: requests of
// Microsoft Graph's API, alone and in batches, of the native protocol, frames of
// its WebSocket in both encodings, event streams, administration, and faults of
// nodes between them. Values are the smallest, the largest, absent and odd ones
// that the documents allow; enumerations and legal pairs are asked of package
// presence, so that a new value is sent without anybody remembering it.
//
// TestEverythingIsSent reads from the gateway's source which routes, frames and
// fields there are, and fails when one is never sent: give it a value here.
//
// The package sends nothing and reads no clock: package clustertest plays the
// plans.
package calls
