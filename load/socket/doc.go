// Package socket is a lightweight WebSocket and event stream client. A connection needs one goroutine, one read buffer
// and no timers, so tens of thousands fit on the machine of the node under test.
//
// It implements the handshake, the framing and a fast decoder for batches. It never retries or acknowledges, and knows
// nothing of users.
//
//	Dial --> Conn.Read --> Decode --> Batch: each item, without an allocation
//	         Conn.Send <-- AckFrame, or an encoded messages.ClientFrame
//
// Only one goroutine may read from a connection, but any may call Send and Close. The result of Read is valid until the
// next Read.
//
// Input from the node is validated: a frame that is malformed or larger than 1 MiB ends the connection.
package socket
