package directory

import (
	"encoding/base64"
	"strings"

	"rollcall/presence"
)

// Query selects people. The zero value selects all active ones.
type Query struct {
	// Text is a search. Each of its words must begin a word of the person's name, mail address, user name, title,
	// department or office. Letter case and accents are ignored, and a letter such as ü also matches its digraph, ue.
	Text     string
	Group    string            // only members of this group
	Source   Source            // only entries of this source
	Inactive bool              // include inactive people
	Match    func(Person) bool // a further condition; it does not see Person.Photo

	Cursor string // Page.Next of the previous page
	Offset int    // matches to skip
	Limit  int    // 0 means no limit
	Count  bool   // set Page.Total
}

// GroupQuery selects groups. Its fields are like those of Query; Text searches names and mail addresses.
type GroupQuery struct {
	Text   string
	Source Source
	Member presence.UserID // only the groups of this person, unless it is zero
	Match  func(Group) bool

	Cursor string
	Offset int
	Limit  int
	Count  bool
}

// Page is a part of a list that is sorted by name, and then by id. An entry whose name stays the same is on exactly
// one page, whatever else changes between the requests.
type Page[T any] struct {
	Items []T
	Next  string // the cursor of the next page, valid at any node; empty on the last page
	Total int    // the number of matches on all pages, if the query asked for it
}

// position is a place in a sorted list.
type position struct{ name, id string }

func (p position) cursor() string {
	return base64.RawURLEncoding.EncodeToString([]byte(p.name + "\x00" + p.id))
}

func (p position) after(o position) bool { return p.name > o.name || p.name == o.name && p.id > o.id }

// maxCursor is an upper bound on the length of a valid cursor, in bytes.
const maxCursor = 2 * maxWords

// pager collects a page from matches that arrive in order.
type pager[E any] struct {
	position func(E) position
	start    position // the position after which the page begins
	started  bool
	skip     int
	limit    int
	count    bool

	items []E
	more  bool
	total int
}

func newPager[E any](position func(E) position, cursor string, offset, limit int, count bool) (*pager[E], error) {
	p := &pager[E]{position: position, started: cursor == "", skip: offset, limit: limit, count: count}
	if cursor == "" {
		return p, nil
	}
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	var found bool
	if p.start.name, p.start.id, found = strings.Cut(string(text), "\x00"); err != nil || !found || len(cursor) > maxCursor {
		return nil, ErrCursor
	}
	return p, nil
}

// from returns the position at which the scan begins. Counting needs the matches before the cursor too.
func (p *pager[E]) from() position {
	if p.count {
		return position{}
	}
	return p.start
}

// add takes a match and reports whether the scan must go on.
func (p *pager[E]) add(e E) bool {
	p.total++
	p.started = p.started || p.position(e).after(p.start)
	switch {
	case !p.started:
	case p.skip > 0:
		p.skip--
	case p.limit <= 0 || len(p.items) < p.limit:
		p.items = append(p.items, e)
	default:
		p.more = true
	}
	return p.count || !p.more
}

func pageOf[E, T any](p *pager[E], convert func(E) T) Page[T] {
	page := Page[T]{Items: make([]T, len(p.items))}
	for i, e := range p.items {
		page.Items[i] = convert(e)
	}
	if p.more {
		page.Next = p.position(p.items[len(p.items)-1]).cursor()
	}
	if p.count {
		page.Total = p.total
	}
	return page
}

// People returns a page of people. It returns ErrNotFound if q.Group does not exist.
func (s *Snapshot) People(q Query) (Page[Person], error) {
	text, err := parsePattern(q.Text)
	if err != nil {
		return Page[Person]{}, err
	}
	p, err := newPager(func(e *entry) position { return position{e.sortName(), e.mri()} }, q.Cursor, q.Offset, q.Limit, q.Count)
	if err != nil {
		return Page[Person]{}, err
	}
	unwanted := func(source Source, inactive bool) bool {
		return inactive && !q.Inactive || q.Source != 0 && source != q.Source
	}
	visit := func(e *entry) bool {
		if len(text.prefixes) > 0 && !text.matches(e.part(partWords)) || q.Match != nil && !q.Match(e.person(s.tenant, 0)) {
			return true
		}
		return p.add(e)
	}
	from := p.from()
	pivot := pack(&[partCount]string{partWords: from.name, partMRI: from.id}, len(from.name))
	if q.Group == "" {
		s.walkNames(pivot, func(run []named) bool {
			for i := range run {
				n := &run[i]
				candidate := text.mayMatch(&n.bits) || text.spelled != nil && text.spelled.mayMatch(&n.bits)
				if candidate && !unwanted(n.source, n.inactive) && !visit(n.entry) {
					return false
				}
			}
			return true
		})
	} else if t, ok := s.teamByText(q.Group); ok {
		t.members.Ascend(pivot, func(e *entry) bool { return unwanted(e.source, e.inactive) || visit(e) })
	} else {
		return Page[Person]{}, ErrNotFound
	}
	return pageOf(p, s.person), nil
}

// walkNames passes all people to the callback in name order, in slices, which is faster than one by one. The first
// slice may begin before pivot.
func (s *Snapshot) walkNames(pivot *entry, each func([]named) bool) {
	begun := false
	s.names.Walk(func(run []named) bool {
		begun = begun || len(run) > 0 && !run[len(run)-1].entry.before(pivot)
		return !begun || each(run)
	})
}

// Groups returns a page of groups.
func (s *Snapshot) Groups(q GroupQuery) (Page[Group], error) {
	text, err := parsePattern(q.Text)
	if err != nil {
		return Page[Group]{}, err
	}
	p, err := newPager(func(g *groupEntry) position { return position{g.sortName, g.ID} }, q.Cursor, q.Offset, q.Limit, q.Count)
	if err != nil {
		return Page[Group]{}, err
	}
	from := p.from()
	joined := map[*groupEntry]bool{}
	for _, g := range s.groupsOf(s.user(q.Member)) {
		joined[g] = true
	}
	s.groupNames.Ascend(&groupEntry{sortName: from.name, Group: Group{ID: from.id}}, func(g *groupEntry) bool {
		if q.Member.MRI != "" && !joined[g] {
			return true
		}
		if q.Source != 0 && g.Source != q.Source || !text.matches(g.words) || q.Match != nil && !q.Match(s.group(g)) {
			return true
		}
		return p.add(g)
	})
	return pageOf(p, s.group), nil
}
