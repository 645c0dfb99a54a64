// Package calls generates random valid requests for a node.
//
// A plan is a list of calls that depends only on its seed. It has Microsoft Graph requests, alone and in batches,
// native HTTP requests, WebSocket frames in both encodings, event streams, admin requests, and node faults in between.
// Values are the smallest, largest, absent or unusual ones that the documentation allows. Enumerations and valid pairs
// come from package presence, so a new value is covered automatically.
//
// TestEverythingIsSent reads the routes, frames and fields from the gateway's source, and fails if one is never sent.
// To fix that, generate a value for it here.
//
// The package sends nothing and reads no clock: package clustertest runs the plans.
package calls
