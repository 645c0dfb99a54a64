// Package serve is the node as a command: its flags, what they must be like, and
// its life from the listening sockets to the last hand-over.
//
// It owns the flags' meaning and the log's form. It is no program: cmd/node is
// one, and cmd/loadtest runs itself as another, so that a load test needs nothing
// besides itself.
//
//	Flags --> Start --> Main --announce--> stdout
//	           |          |--SIGHUP--> Reload
//	           |          '--SIGTERM--> drain --> Close
//	           '--> gateway.Node
package serve
