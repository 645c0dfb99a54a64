package usage

import (
	"net/netip"
	"strings"

	"rollcall/presence"
)

// Kind is what a table ranks.
type Kind int

// The kinds.
const (
	Users Kind = iota
	Tenants
	Applications
	Addresses
	kinds
)

// Kinds are the kinds' names.
var Kinds = [kinds]string{"users", "tenants", "applications", "addresses"}

// key is made without allocation, unlike its text. The zero key is nobody.
type key struct {
	id   [16]byte // a tenant or an address
	text string   // an MRI, an application, or the length of a network's prefix
}

type keys [kinds]key

func userKey(u presence.UserID) key { return key{u.Tenant, u.MRI} }

// addressKey takes an IPv6 address for its /64, as the limits do.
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

// parseKey undoes format. Other texts give a key without counts.
func parseKey(s string) key {
	head, text, _ := strings.Cut(s, "/")
	if a, err := netip.ParseAddr(head); err == nil {
		return addressKey(a)
	}
	tenant, _ := presence.ParseTenant(head)
	return key{tenant, text}
}
