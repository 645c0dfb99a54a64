package gossip

import (
	"github.com/hashicorp/memberlist"
)

// MaxName bounds a member's name, as DNS bounds a label.
const MaxName = 63

// Profile is what a member tells about itself for operators; no decision depends on it. Members
// of earlier releases have none.
type Profile struct {
	Name    string // need not be unique
	Version string // of its program
	Keys    string // fingerprints of its gossip keys with commas between them; the first key encrypts
}

// ValidName reports whether a member can have this name.
func ValidName(name string) bool { return name != "" && plain(name, MaxName) }

// appendTo adds to a description the fields that it has room for: a member with the longest
// addresses still takes part.
func (p Profile) appendTo(meta []byte) []byte {
	for i, value := range []string{p.Name, p.Version, p.Keys} {
		if longer := appendText(meta, tagName+byte(i), value); len(longer) <= memberlist.MetaMaxSize {
			meta = longer
		}
	}
	return meta
}

// profileOf leaves out a field that could not be shown.
func profileOf(meta []byte) (p Profile) {
	_ = eachField(meta, func(tag byte, value []byte) error { // decode has refused a broken one
		switch text := string(value); {
		case !printable(text):
		case tag == tagName:
			p.Name = text
		case tag == tagVersion:
			p.Version = text
		case tag == tagKeys:
			p.Keys = text
		}
		return nil
	})
	return p
}

// NameOf is the name of the member with this id, data address or gossip address, or "".
func (g *Gossip) NameOf(member string) string {
	r := &g.roster
	r.mu.Lock()
	defer r.mu.Unlock()
	if member == r.self.ID {
		return r.self.Profile.Name
	}
	var newest Peer
	for _, p := range r.peers {
		if (p.ID == member || p.Addr == member || p.Gossip == member) && p.Incarnation > newest.Incarnation {
			newest = p.Peer
		}
	}
	return newest.Profile.Name
}

// setKeys reports whether the fingerprints are new. The next update puts them into the description.
func (r *roster) setKeys(fingerprints string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	was := r.self.Profile.Keys
	r.self.Profile.Keys = fingerprints
	return was != fingerprints
}
