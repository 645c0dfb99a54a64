// Package graph serves the presence part of Microsoft Graph, so that clients
// written for Graph can read and write Rollcall's presence. It also serves the
// users, groups and photos that such clients look up.
//
// It owns the wire format of that API: paths, bodies, status codes, error objects,
// $batch and Graph's limits. It never decides what a presence is or who may see
// it, and stores nothing: the user actors do both.
//
//	/v1.0/..  /beta/..
//	   |
//	   v
//	token --> route --> scope, subject --> body --> actors --> answer
//	             |
//	          $batch: 1 to 20 such requests, each after its dependencies
//
// A write is answered once it is stored. A later read returns that write or a
// newer state. The requests of one batch run one after the other in
// an order that their dependsOn allows; a batch is not atomic.
//
// Where public sources do not specify Graph's behaviour, or disagree about it,
// docs/graph.md describes Rollcall's choice.
package graph
