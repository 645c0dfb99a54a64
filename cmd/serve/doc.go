// Package serve runs a node as a command. It defines and validates the settings, sets up the log, and manages the node
// from opening its listeners to draining it.
//
// It is a library because two programs use it: cmd/node, and cmd/loadtest, which starts copies of itself as nodes.
//
//	Flags --> Start --> Main --announce--> stdout
//	           |          |--SIGHUP--> Reload
//	           |          '--SIGTERM--> drain --> Close
//	           '--> gateway.Node
package serve
