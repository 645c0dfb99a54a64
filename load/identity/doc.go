// Package identity provides the users of a load test with IDs and access tokens that a node accepts. It never writes a
// token to a disk or a log. There are three sources:
//
//	Issuer   users of any number; the node is started with --issuer and its URL
//	Dev      the demo users of a node in development mode
//	Command  tokens from a program, a file, or the client-credentials flow
//
// With the last two, the tokens determine the users, who may differ from the ones requested.
package identity
