package peers

import (
	"crypto/tls"
	"io"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
)

// guestService answers callers of the data port that have no certificate yet.
type guestService struct {
	protocol string
	serve    func(net.Conn)
}

// ServeGuests lets callers without a certificate connect if they ask for protocol by ALPN. Such a connection goes to
// serve, with the deadline of the handshake, and is closed afterwards. It never carries messages between nodes.
func (c *Credentials) ServeGuests(protocol string, serve func(net.Conn)) {
	c.guests.Store(&guestService{protocol, serve})
}

func (g *guestService) config(certificate tls.Certificate) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{g.protocol}, SessionTicketsDisabled: true, Certificates: []tls.Certificate{certificate},
	}
}

// guestFilter passes on only the incoming connections that have a verified certificate.
type guestFilter struct {
	credentials.TransportCredentials
	guests *atomic.Pointer[guestService]
}

// ServerHandshake returns io.EOF after it has served a guest, as for a caller that has hung up.
func (f guestFilter) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := f.TransportCredentials.ServerHandshake(raw)
	if err != nil || len(info.(credentials.TLSInfo).State.VerifiedChains) > 0 {
		return conn, info, err
	}
	f.guests.Load().serve(conn)
	_ = conn.Close() // the guest has its answer, or has gone
	return nil, nil, io.EOF
}

func (f guestFilter) Clone() credentials.TransportCredentials { return f }
