package usage

import (
	"net/netip"
	"strings"

	"rollcall/presence"
)

// Kind is the type of caller that a table ranks, such as users or tenants.
type Kind int

// The kinds of callers.
const (
	Users Kind = iota
	Tenants
	Applications
	Addresses
	kinds
)

// Kinds holds the name of each Kind.
var Kinds = [kinds]string{"users", "tenants", "applications", "addresses"}

// key identifies a user, tenant, application or address. Unlike its string form, it needs no allocation. The zero key
// identifies nothing.
type key struct {
	id   [16]byte // a tenant or an address
	text string   // an MRI, an application, or the length of a network's prefix
}

type keys [kinds]key

func userKey(u presence.UserID) key { return key{u.Tenant, u.MRI} }

// addressKey returns the key of an IP address. IPv6 addresses are grouped by /64, as in the connection limits.
func addressKey(a netip.Addr) key {
	k := key{id: a.As16()}
	if !a.Unmap().Is4() {
		clear(k.id[8:])
		k.text = "64"
	}
	return k
}

func (k key) format(kind Kind) string {
	head := presence.TenantID(k.id).String()
	if kind == Addresses {
		head = netip.AddrFrom16(k.id).Unmap().String()
	}
	if k.text == "" {
		return head
	}
	return head + "/" + k.text
}

// parseKey is the inverse of format. Invalid input results in a key that has no counts.
func parseKey(s string) key {
	head, text, _ := strings.Cut(s, "/")
	if a, err := netip.ParseAddr(head); err == nil {
		return addressKey(a)
	}
	tenant, _ := presence.ParseTenant(head)
	return key{tenant, text}
}
