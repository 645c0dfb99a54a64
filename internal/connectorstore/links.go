package connectorstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"weak"

	"rollcall/cluster"
	"rollcall/internal/directory"
	"rollcall/messages"
	"rollcall/presence"
)

// The limits of links. Nodes that add links at the same moment may together exceed them slightly.
const (
	MaxLinks       = 3      // links of one person
	MaxKeptLinks   = 200    // links of one person, including the removed ones that are still remembered
	MaxTenantLinks = 50_000 // links in one tenant
)

const (
	// removalLifetime is how long a removal is remembered, so that a node that was away brings no link back.
	removalLifetime = 365 * 24 * time.Hour
	// responseBytes is the size at which a response to a connector is full. The remaining links are left for a later
	// request.
	responseBytes = 4 << 20
)

// ErrNoLink is the error for an id that is not one of the user's links.
var ErrNoLink = &messages.Error{Code: "not_found", Text: "the user has no calendar link with this id"}

// link is the value of a link's row.
type link struct {
	User string `json:"user"` // the owner's MRI
	URL  string `json:"url"`
}

func (r *row) linkID() string { return string(r.Key[ownerEnd:]) }

func (r *row) ownLink() messages.OwnLinkJSON {
	own := messages.OwnLinkJSON{ID: r.linkID(), Added: r.written()}
	if u, err := url.Parse(r.link.URL); err == nil {
		own.Host = u.Hostname()
	}
	return own
}

// ownerPrefix returns the prefix of the keys of a user's links, and the number of their table. The prefix contains a
// hash instead of the user's id, because a key remains after the user is erased.
func ownerPrefix(u presence.UserID) (prefix []byte, table int) {
	sum := sha256.Sum256([]byte(u.MRI))
	owner := sum[:ownerEnd-tenantEnd]
	return slices.Concat([]byte{kindLink}, u.Tenant[:], owner), int(owner[len(owner)-1] % linkTables)
}

// OwnerOf returns the user whose link a stored row holds. It reports false for any other row.
func OwnerOf(stored *messages.Row) (presence.UserID, bool) {
	if len(stored.Key) == 0 || stored.Key[0] != kindLink {
		return presence.UserID{}, false
	}
	r, err := decodeRow(stored)
	if err != nil || r.link == nil {
		return presence.UserID{}, false
	}
	return presence.UserID{Tenant: r.tenant(), MRI: r.link.User}, true
}

// linksOf returns a user's links, the oldest first, and the number of removed ones.
func (s *Store) linksOf(u presence.UserID) (links []*row, removed int) {
	prefix, table := ownerPrefix(u)
	for _, r := range s.tables[table].Rows() {
		switch {
		case !bytes.HasPrefix(r.Key, prefix):
		case r.link == nil:
			removed++
		case r.link.User == u.MRI:
			links = append(links, r)
		}
	}
	slices.SortFunc(links, func(a, b *row) int { return cmp.Or(cmp.Compare(a.Version, b.Version), bytes.Compare(a.Key, b.Key)) })
	return links, removed
}

// findLink returns the row of a user's link, which may be removed, or nil.
func (s *Store) findLink(u presence.UserID, id string) *row {
	prefix, table := ownerPrefix(u)
	return s.tables[table].Rows()[string(prefix)+id]
}

// Links returns a user's links, the oldest first.
func (s *Store) Links(u presence.UserID) []messages.OwnLinkJSON {
	own := []messages.OwnLinkJSON{}
	links, _ := s.linksOf(u)
	for _, r := range links {
		own = append(own, r.ownLink())
	}
	return own
}

// AddLink adds the link that a user has pasted. If the user has that link already, AddLink returns it, so a request can
// be repeated.
func (s *Store) AddLink(ctx context.Context, u presence.UserID, pasted string) (none messages.OwnLinkJSON, err error) {
	address, err := CleanLink(pasted)
	if err != nil {
		return none, messages.ErrBadRequest.With(err.Error()) // the page shows this text to the person
	}
	for _, m := range s.cfg.Node.Table().Members {
		if m.ID != s.cfg.Node.ID && m.Protocol < cluster.DirectoryProtocol {
			return none, messages.ErrOldMember.With("a node of the cluster is of a release that has no calendar links: upgrade all nodes first")
		}
	}
	r, err := s.putLink(u, address)
	if err != nil {
		return none, err
	}
	return r.ownLink(), s.spread(ctx, r)
}

func (s *Store) putLink(u presence.UserID, address string) (*row, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	links, removed := s.linksOf(u)
	if i := slices.IndexFunc(links, func(r *row) bool { return r.link.URL == address }); i >= 0 {
		return links[i], nil
	}
	switch {
	case len(links) >= MaxLinks:
		return nil, messages.ErrBadRequest.With(fmt.Sprintf("there are %d calendar links already: remove one first", MaxLinks))
	case len(links)+removed >= MaxKeptLinks:
		return nil, messages.ErrBadRequest.With(fmt.Sprintf("there are %d calendar links already, counting those removed in the last year", MaxKeptLinks))
	case s.tenantIsFull(u.Tenant):
		return nil, messages.ErrBadRequest.With(fmt.Sprintf("the tenant has %d calendar links already", MaxTenantLinks))
	}
	prefix, _ := ownerPrefix(u)
	return s.put(append(prefix, "link-"+strings.ToLower(rand.Text()[:12])...), link{u.MRI, address})
}

func (s *Store) tenantIsFull(tenant presence.TenantID) bool {
	total, own := 0, 0
	for _, t := range s.tables[:linkTables] {
		total += len(t.Rows())
	}
	if total < MaxTenantLinks {
		return false
	}
	for _, t := range s.tables[:linkTables] {
		for _, r := range t.Rows() {
			if r.link != nil && r.tenant() == tenant {
				own++
			}
		}
	}
	return own >= MaxTenantLinks
}

// RemoveLink removes a user's link on all nodes. Removing it again is no error.
func (s *Store) RemoveLink(ctx context.Context, u presence.UserID, id string) error {
	r := s.findLink(u, id)
	if r == nil {
		return ErrNoLink
	}
	return s.remove(ctx, r)
}

// Erase removes a user's links and reported problems on all nodes, and reports whether there were any.
func (s *Store) Erase(ctx context.Context, u presence.UserID) (found bool, err error) {
	links, _ := s.linksOf(u)
	lists, err := s.putWithout(u)
	if err == nil && len(lists) > 0 {
		err = s.spread(ctx, lists...)
	}
	return len(links)+len(lists) > 0, errors.Join(err, s.remove(ctx, links...))
}

type partKey struct {
	tenant presence.TenantID
	table  int
}

// cachedPart caches the tag, a hash of a tenant's links in one table. sum and people identify the table's content and
// the directory from which the tag was computed. The links themselves are not cached, so that a removed one does not
// stay in memory.
type cachedPart struct {
	sum    uint64
	people weak.Pointer[directory.Snapshot]
	tag    string // empty if the part has no links
}

// LinkParts returns a tenant's links for a connector, except those of deactivated people. The links are split into
// parts, one per table, and each part has a tag that changes with its content. A part is returned without its links if
// its tag is in known, or if the earlier parts have filled the response. While nothing changes, the cost does not
// depend on the number of links.
func (s *Store) LinkParts(tenant presence.TenantID, people *directory.Snapshot, known []string) ([]messages.LinkPartJSON, error) {
	// Do not answer with an incomplete list, because a connector would treat the missing links as removed.
	if !s.sync.Ready() {
		return nil, messages.ErrOverloaded.With("the node has not yet fetched the calendar links from the other nodes")
	}
	parts, room := []messages.LinkPartJSON{}, responseBytes
	for table := range linkTables {
		key, current := partKey{tenant, table}, cachedPart{sum: s.tables[table].Sum(), people: weak.Make(people)}
		var part messages.LinkPartJSON
		cached, ok := s.parts.Load(key)
		if ok {
			current.tag = cached.(cachedPart).tag
		}
		wanted := func() bool { return current.tag != "" && room > 0 && !slices.Contains(known, current.tag) }
		if cached != current || wanted() {
			links, tag, size := s.readPart(tenant, table, people)
			current.tag = tag
			s.parts.Store(key, current)
			if wanted() {
				part.Links, room = links, room-size
			}
		}
		if part.Tag = current.tag; part.Tag != "" {
			parts = append(parts, part)
		}
	}
	return parts, nil
}

// readPart returns a tenant's links in one table, with their tag and their size as JSON.
func (s *Store) readPart(tenant presence.TenantID, table int, people *directory.Snapshot) (links []messages.CalendarLinkJSON, tag string, size int) {
	for _, r := range s.tables[table].Rows() {
		if r.link == nil || r.tenant() != tenant {
			continue
		}
		if u := (presence.UserID{Tenant: tenant, MRI: r.link.User}); !people.Deactivated(u) {
			p, _ := people.Person(u)
			links = append(links, messages.CalendarLinkJSON{ID: r.linkID(), User: u.MRI, Mail: p.Mail, TimeZone: p.TimeZone, URL: r.link.URL})
		}
	}
	if len(links) == 0 {
		return nil, "", 0
	}
	slices.SortFunc(links, func(a, b messages.CalendarLinkJSON) int { return strings.Compare(a.ID, b.ID) })
	text, _ := json.Marshal(links) // cannot fail
	return links, fmt.Sprintf("%.8x", sha256.Sum256(text)), len(text)
}
