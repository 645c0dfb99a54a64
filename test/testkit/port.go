package testkit

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// The ports lie above those of the load tester's nodes, and below those that a system gives to connections and to
// listeners on port 0. Each has a lock, which all processes see: a UDP socket that is portCount higher.
const (
	firstPort = 30_000
	portCount = 1_000
)

// FreePort returns a port of 127.0.0.1, for a program that cannot listen on port 0 and say what it got. It is free for
// TCP and UDP, and no other test gets it until this one has ended.
func FreePort(t testing.TB) int {
	t.Helper()
	for _, offset := range rand.Perm(portCount) {
		port := firstPort + offset
		lock, err := net.ListenPacket("udp", loopback(port+portCount))
		if err != nil {
			continue // another test has the port
		}
		t.Cleanup(func() { _ = lock.Close() })
		if unused(port) {
			return port
		}
	}
	t.Fatalf("all %d ports from %d on are in use", portCount, firstPort)
	return 0
}

// FreeAddress returns 127.0.0.1 with a [FreePort].
func FreeAddress(t testing.TB) string {
	t.Helper()
	return loopback(FreePort(t))
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

func unused(port int) bool {
	tcp, err := net.Listen("tcp", loopback(port))
	if err != nil {
		return false
	}
	defer func() { _ = tcp.Close() }()
	udp, err := net.ListenPacket("udp", loopback(port))
	return err == nil && udp.Close() == nil
}
