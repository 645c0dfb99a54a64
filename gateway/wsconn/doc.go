// Package wsconn carries WebSocket connections and server-sent event streams
// for the gateway. It is built for many thousands of connections that are mostly
// idle.
//
// It owns the socket after the HTTP handshake: framing, the limits on what a
// peer may send, the close handshake, and one outbox per connection. It knows
// nothing of presence, tokens or subprotocol messages, keeps no list of
// connections, and starts no timer: pings and idle limits are the
// caller's job.
//
//	peer ──────▶ poller ─▶ worker  ─▶ decoder ─▶ onMessage(op, payload)
//	                                     │ pong, close echo
//	                                     ▼
//	any goroutine ── Queue ───────▶ outbox (pooled, none while empty)
//	             └── Flush ─▶ one non-blocking write ──────────▶ peer
//	                            └ peer slow: drain goroutine,
//	                              gone when the outbox is empty
//
// Data is written in the order in which it was queued, also across goroutines, and
// the close frame comes last. Nothing is durable: data that is unread when
// the connection ends is lost, and the layer above must be able to send it
// again. Queue, Flush, Send, QueuePing and Close never wait for the peer.
//
// On Linux an idle connection has no goroutine until it starts to close and, without
// TLS, no buffer either. Frames are encrypted before they enter the outbox (see
// BelowTLS), so the outbox holds and counts TLS records. If the descriptor
// cannot be polled, a goroutine blocks in a read with a small buffer, and every
// flush goes through the drain goroutine.
package wsconn
