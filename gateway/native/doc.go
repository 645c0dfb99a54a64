// Package native serves the native protocol: a WebSocket with JSON or protobuf
// frames, server-sent events, and plain HTTP requests.
//
// It owns the framing and the limits of each connection: frame rates, bad
// frames, the deadline for the hello, and token expiry. It stores no
// presence: endpoints, queues and everything durable belong to the actors.
//
//	frame ─▶ codec.decode ─▶ stream.handle ─▶ front (scopes, source, targets) ─▶ actors.Link
//	                                                                              │
//	socket ◀─ one Flush ◀─ Queue ◀─ codec: batch from shared bytes ◀─ actors.Conn ◀┘
//
// Frames are sent in the order in which the endpoint queues them. One goroutine
// at a time reads a connection, and timers run on the node's timer wheel. Nothing
// here is durable: the endpoint resends batches that the client did not acknowledge.
package native
