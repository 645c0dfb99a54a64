package node

import (
	"context"
	"fmt"
	"net"
	"time"
)

// peerTimeout is how long the kernel keeps a connection open while sent data remains unacknowledged.
const peerTimeout = 60 * time.Second

// Listen opens a TCP listener whose connections are closed when the peer's machine stops responding, even if the node
// only writes to them.
func Listen(address string) (net.Listener, error) {
	c := net.ListenConfig{Control: peerControl}
	l, err := c.Listen(context.Background(), "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", address, err)
	}
	return l, nil
}
