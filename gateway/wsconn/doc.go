// Package wsconn carries WebSocket connections and server-sent event streams
// for the gateway, many thousands of them, each cheap while it has nothing to
// say.
//
// It owns the socket after the HTTP handshake: framing, the limits on what a
// peer may send, the close handshake, and one outbox per connection. It knows
// nothing of presence, tokens or subprotocol messages, keeps no list of
// connections, and starts no timer: pings and idle limits belong to whoever
// holds the connections.
//
//	peer ──────▶ poller ─▶ worker  ─▶ decoder ─▶ onMessage(op, payload)
//	                                     │ pong, close echo
//	                                     ▼
//	any goroutine ── Queue ───────▶ outbox (pooled, none while empty)
//	             └── Flush ─▶ one non-blocking write ──────────▶ peer
//	                            └ peer slow: drain goroutine,
//	                              gone when the outbox is empty
//
// Order: what is queued first is written first, also across goroutines; the
// close frame is the last. Nothing is durable: what the peer did not read when
// the connection ends is lost, and the layer above must be able to send it
// again. Queue, Flush, Send, Ping and Close never wait for the peer.
//
// Memory: on Linux a connection waits for its peer without a goroutine, until it
// begins to end, and a plain one without a buffer. TLS lies between frames and
// outbox (see BelowTLS), so the outbox holds and counts its records. Where the
// descriptor cannot be polled a goroutine blocks with a small buffer and every
// flush goes through the drain goroutine.
package wsconn
