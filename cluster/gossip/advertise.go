package gossip

import (
	"cmp"
	"net"
	"net/netip"
)

// addresses resolves where the port is opened and, if that is another address, where others reach it.
func (g *Gossip) addresses() (bind, advertise netip.AddrPort, err error) {
	c, encrypted := &g.config, g.keys != nil
	if c.Advertise != "" {
		if advertise, err = bindTo(c.Advertise, encrypted, g.tuning.lookup); err != nil {
			return bind, advertise, err
		}
		if every, err := netip.ParseAddrPort(c.Bind); err == nil && every.Addr().IsUnspecified() && encrypted {
			return every, advertise, nil
		}
	}
	bind, err = bindTo(c.Bind, encrypted, g.tuning.lookup)
	return bind, advertise, err
}

// FinalAdvertiseAddr is part of memberlist.Transport.
func (t *limitedTransport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	if t.advertise.IsValid() {
		return t.advertise.Addr().AsSlice(), int(t.advertise.Port()), nil
	}
	return t.Transport.FinalAdvertiseAddr(ip, port)
}

// withPort gives an address without a port the one that was opened.
func withPort(at netip.AddrPort, opened int) netip.AddrPort {
	return netip.AddrPortFrom(at.Addr(), cmp.Or(at.Port(), uint16(opened)))
}
