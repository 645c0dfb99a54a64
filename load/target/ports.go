package target

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
)

// Nodes use ports below the ephemeral range, so that no outgoing connection can take a killed node's port before it
// restarts.
const (
	lowestPort  = 12_000
	highestPort = 30_000
	portTries   = 200
)

func local(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// freePorts returns n local ports that are currently unused.
func freePorts(n int) ([]int, error) {
	var free []int
	for range portTries {
		if len(free) == n {
			return free, nil
		}
		port := lowestPort + rand.IntN(highestPort-lowestPort)
		if !slices.Contains(free, port) && unused(port) {
			free = append(free, port)
		}
	}
	return nil, errors.New("no free ports for nodes between 12000 and 30000: end what listens there, or name a running node with --target")
}

// unused reports whether the port is free for both TCP and UDP.
func unused(port int) bool {
	l, err := net.Listen("tcp", local(port))
	if err != nil {
		return false
	}
	u, err := net.ListenPacket("udp", local(port))
	if err == nil {
		err = u.Close()
	}
	return errors.Join(err, l.Close()) == nil
}
