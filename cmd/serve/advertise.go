package serve

import (
	"errors"
	"net"
	"net/netip"
	"strings"

	"rollcall/gateway"
)

// advertise sets the addresses that other nodes are told, where those are not the ones listened on.
func (f *ClusterFlags) advertise(c *gateway.ClusterConfig) (err error) {
	if c.GossipAdvertise, err = advertised("--gossip", f.GossipAdvertise, &c.Gossip); err != nil {
		if f.PeerAdvertise == "" { // the peer's address follows the wrong one
			return err
		}
		return errors.Join(err, errorOf(advertised("--peer", f.PeerAdvertise, &c.Peer)))
	}
	peer := f.PeerAdvertise
	if peer == "" && (hostOf(c.Peer) == hostOf(c.Gossip) || everyAddress(c.Peer)) {
		peer = hostOf(c.GossipAdvertise)
	}
	if c.PeerAdvertise, err = advertised("--peer", peer, &c.Peer); err != nil {
		return err
	}
	if peer != "" && strings.HasSuffix(c.Peer, ":0") {
		return errors.New("--peer-listen needs a port of its own, as 0.0.0.0:7947, with --gossip-advertise or --peer-advertise: nobody can forward one that changes")
	}
	return nil
}

// advertised checks the flags that end in -advertise and -listen. A host alone gets the port that is
// listened on, and a port alone listens on every address.
func advertised(flag, address string, listen *string) (string, error) {
	if address == "" {
		return "", checkAddress(flag+"-listen", *listen, 0)
	}
	host, port, _ := net.SplitHostPort(*listen) // checkAddress refuses
	checked := *listen
	if everyAddress(*listen) {
		checked = net.JoinHostPort("localhost", port)
		if host == "" {
			*listen = net.JoinHostPort("0.0.0.0", port)
		}
	}
	if err := checkAddress(flag+"-listen", checked, 0); err != nil {
		return "", err
	}
	bare := strings.Trim(address, "[]")
	if _, err := netip.ParseAddr(bare); err == nil || !strings.Contains(address, ":") {
		address = net.JoinHostPort(bare, port)
		return address, checkAddress(flag+"-advertise", address, 0)
	}
	return address, checkAddress(flag+"-advertise", address, 1)
}

// hostOf is empty for an address that is not host:port.
func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

func everyAddress(address string) bool {
	host, _, err := net.SplitHostPort(address)
	return err == nil && (host == "" || net.ParseIP(host).IsUnspecified())
}
