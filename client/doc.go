// Package client is the Go SDK: a Client keeps a user or an application connected
// to Rollcall, publishes, and follows whom it watches. An API makes single requests:
// reads, the change feed, blocks, settings and policies.
//
// A Client owns the connection, the retries, the token's renewal, the list of watched
// users and the acknowledgements. The caller says what it wants once; a lost
// connection, a restarted node or an expired token are not its business, though
// State and Config.OnState tell.
//
//	Publish, Watch --> calls, oldest first --> writer --> WebSocket
//	                      ^  kept until answered             |
//	                      |                                  v
//	             answers -+---------------------------- reader
//	                                                         |
//	OnChange or Changes() <-- newest per user <-- Receiver <-+ batches
//	                                                 |
//	                                                 +--> cumulative ack
//
// Order. Changes of one user come with rising versions; some may be skipped when
// the caller is slow, the newest never is. There is no order between users.
// Requests reach the node in the order in which they were made, also over a
// reconnect. Each write carries the cluster's time at which it was sent, so a copy that was
// delayed in a proxy cannot replace a later write of the same Client or API.
//
// Memory is bounded by the number of watched users, however slow the caller is.
// Nothing is durable here: the node keeps the list and the presence. A request
// whose answer was lost is sent again; all of them say what is, so twice is
// once.
//
// Every goroutine belongs to a Client, and Close waits for all of them.
package client
