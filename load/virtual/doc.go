// Package virtual is a gateway of the load tester's own: a real node with the
// role gateway alone, which joins the cluster under test and hosts virtual
// endpoints.
//
//	a device --Attach, Watch, Publish, Ack--> endpoint actor --envelopes--> the
//	        <------ its actors.Conn --------       |            <--------  cluster
//	                                            gateway.Node
//
// The node is the product's: gossip, the data port with its certificates,
// interest, envelopes, batches, acknowledgements and the admission of publishes
// and watch lists. A virtual endpoint leaves out the layers before its
// actor: socket, frames, TLS and token. The node takes no clients: it hands out no URL,
// and believes no token.
//
// It owns the node and its store, which stays empty since such a node keeps no
// users. It decides nothing that devices do.
package virtual
