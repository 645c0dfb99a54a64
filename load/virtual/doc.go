// Package virtual runs a gateway inside the load tester. It is a real node with only the gateway role, which joins the
// cluster under test and hosts virtual endpoints: simulated devices without a socket.
//
//	a device --Attach, Watch, Publish, Ack--> endpoint actor --envelopes--> the
//	        <------ its actors.Conn --------       |            <--------  cluster
//	                                            gateway.Node
//
// Gossip, node-to-node traffic, batching, acknowledgements and admission are the product's own code. A virtual endpoint
// skips only the layers in front of its actor: socket, frames, TLS and token. The node serves no real clients: it
// advertises no URL and accepts no token.
//
// The package owns the node and its store, which stays empty. It does not decide what the devices do.
package virtual
