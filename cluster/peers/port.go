package peers

import (
	"errors"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"

	"rollcall/cluster/peers/internal/link"
	"rollcall/messages"
)

// dataPort accepts the connections of other nodes, and carries frames to members that predate links.
// *remoting.Port implements it on TCP, and documents the methods.
type dataPort interface {
	Addr() string
	Deliver(addr string, f *messages.Frame)
	Cut(addr string)
	SetPeers(names map[string]string)
	Sweep() (open int)
	Close()
}

// linkPort is the data port on a Config.Network. It has no gRPC, so it cannot reach members that predate links.
type linkPort struct {
	listener net.Listener
	running  sync.WaitGroup
}

func openLinkPort(l net.Listener, h *handshaker) *linkPort {
	p := &linkPort{listener: l}
	p.running.Go(func() {
		defer h.peers.panics.All("the data port")
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			p.running.Go(func() {
				defer h.peers.panics.All("a handshake at the data port")
				_ = conn.SetDeadline(time.Now().Add(link.HandshakeTime)) // fails only if the handshake will
				if _, _, err := h.ServerHandshake(conn); !errors.Is(err, credentials.ErrConnDispatched) {
					_ = conn.Close()
				}
			})
		}
	})
	return p
}

func (p *linkPort) Addr() string                  { return p.listener.Addr().String() }
func (*linkPort) Deliver(string, *messages.Frame) {}
func (*linkPort) Cut(string)                      {}
func (*linkPort) SetPeers(map[string]string)      {}
func (*linkPort) Sweep() int                      { return 0 }

func (p *linkPort) Close() {
	_ = p.listener.Close()
	p.running.Wait()
}
