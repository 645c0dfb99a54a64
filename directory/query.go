package directory

import (
	"cmp"
	"encoding/base64"
	"iter"
	"math"
	"slices"
	"strings"

	"rollcall/presence"
)

// Query selects people. The zero value selects all active ones.
type Query struct {
	// Text is a search. Each of its words must begin a word of the person's name, mail address, user name, title,
	// department or office. Letter case and accents are ignored, and a letter such as ü also matches its digraph, ue.
	Text      string
	Or        []*Search         // alternatives to Text, or to each other if Text is empty
	Keys      []Key             // if there are any, only the people who have one of them
	Group     string            // only members of this group
	Source    Source            // only entries of this source
	Inactive  bool              // include inactive people
	NoDeleted bool              // but not those of whom only a lock-out is left; see Snapshot.Deleted
	Match     func(Person) bool // a further condition; it sees neither Photo nor Former, and must not keep Addresses
	Budget    *Budget           // ends the query with its error

	Cursor string // Page.Next of the previous page
	Offset int    // matches to skip
	Limit  int    // 0 means no limit
	Count  bool   // set Page.Total
}

// Key is a value of an indexed field.
type Key struct {
	Field Field
	Value string
}

// GroupQuery selects groups. Its fields are like those of Query; Text searches names and mail addresses.
type GroupQuery struct {
	Text   string
	Or     []*Search
	Source Source
	Member presence.UserID // only the groups of this person, unless it is zero
	Match  func(Group) bool
	Budget *Budget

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

// addUnseen takes n matches, of which none is after last, if it can tell that none is on the page. It reports whether it could.
func (p *pager[E]) addUnseen(n int, last E) bool {
	switch {
	case p.more: // they follow the page
	case !p.started && !p.position(last).after(p.start): // they precede the cursor
	case p.started && p.skip > n:
		p.skip -= n
	default:
		return false
	}
	p.total += n
	return true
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

// The steps that a scan counts. Most of the time for an entry is spent waiting for the memory.
const (
	blockSteps  = 100  // for each block of the list of all names
	markSteps   = 10   // for testing a mark in a block
	memberSteps = 600  // for finding a group's members in a block
	entrySteps  = 160  // for reading an entry
	matchSteps  = 450  // for passing it to Query.Match
	keySteps    = 4000 // for a lookup in an index, and for each entry that it finds
	groupSteps  = 400  // for passing a group to GroupQuery.Match
)

// patternsOf returns the patterns of which an entry must match one.
func patternsOf(text string, or []*Search) (all []pattern, err error) {
	if text != "" || len(or) == 0 {
		s, err := ParseSearch(text)
		if err != nil {
			return nil, err
		}
		all = s.patterns
	}
	for _, s := range or {
		all = append(all, s.patterns...)
	}
	return all, nil
}

// scan is a query for people in progress.
type scan struct {
	Query
	patterns []pattern
	loose    *looseSearch // a further condition; may be nil
	page     *pager[*entry]
	person   Person // reused for Match
	reads    bool   // the query has a condition for which entries must be read
	waiting  []candidate
	decided  *entry // the last entry that is known to match or not
}

// candidate is an entry that may match.
type candidate struct {
	entry    *entry
	patterns uint64 // the patternBit of each pattern that it may match
}

func patternBit(index int) uint64 { return 1 << (index % 64) }

// People returns a page of people. It returns ErrNotFound if q.Group does not exist. With the error of q.Budget it returns
// the matches so far and the cursor for the rest, if there is one.
func (s *Snapshot) People(q Query) (Page[Person], error) { return s.scan(q, nil) }

func (s *Snapshot) scan(q Query, loose *looseSearch) (_ Page[Person], err error) {
	sc := &scan{Query: q, loose: loose, person: Person{User: s.id("")}}
	if sc.patterns, err = patternsOf(q.Text, q.Or); err != nil {
		return Page[Person]{}, err
	}
	sc.reads = q.Match != nil || loose != nil || slices.ContainsFunc(sc.patterns, func(p pattern) bool { return len(p.prefixes) > 0 })
	sc.page, err = newPager(func(e *entry) position { return position{e.sortName(), e.mri()} }, q.Cursor, q.Offset, q.Limit, q.Count)
	if err != nil {
		return Page[Person]{}, err
	}
	t, found := s.teamByText(q.Group)
	if !found && q.Group != "" {
		return Page[Person]{}, ErrNotFound
	}
	total, known := s.knownTotal(sc, t)
	if known {
		sc.page.count = false
	}
	from := sc.page.from()
	pivot := pack(&[partCount]string{partWords: from.name, partMRI: from.id}, len(from.name))
	switch {
	case known && q.Offset >= total: // the page is empty
	case len(q.Keys) > 0:
		for _, e := range s.holdersOf(q.Keys, q.Budget) {
			if u := s.user(s.id(e.mri())); (!found || u.in(t.id)) && !sc.takeEntry(e) {
				break
			}
		}
	case !found:
		sc.takeNames(&s.names, pivot, nil)
	case t.members.Len() > (s.counts.People+s.counts.Inactive)/largeGroup && (sc.reads || sc.page.count):
		sc.takeNames(&s.names, pivot, t.members)
	default:
		t.members.Ascend(pivot)(sc.takeEntry)
	}
	sc.visit()
	page := pageOf(sc.page, s.person)
	if known && q.Count {
		page.Total = total
	}
	if p := sc.page; q.Budget.Err() != nil && !p.more && p.skip == 0 && sc.decided != nil && p.position(sc.decided).after(p.start) {
		page.Next = p.position(sc.decided).cursor()
	}
	return page, q.Budget.Err()
}

// knownTotal returns the number of a scan's matches if the snapshot keeps that count. t is the query's group, if it has one.
func (s *Snapshot) knownTotal(sc *scan, t team) (total int, known bool) {
	switch {
	case sc.reads || len(sc.Keys) > 0:
		return 0, false
	case sc.Group != "":
		return t.active, sc.Source == 0 && !sc.Inactive
	case sc.Source != 0:
		return s.counts.BySource[min(sc.Source, LDAP)], sc.Source <= LDAP && sc.Inactive && !sc.NoDeleted
	case !sc.Inactive:
		return s.counts.People, true
	case sc.NoDeleted:
		return s.counts.Entries(), true
	}
	return s.counts.People + s.counts.Inactive, true
}

// holdersOf returns the entries that have one of the keys, in name order.
func (s *Snapshot) holdersOf(keys []Key, budget *Budget) (all []*entry) {
	for _, k := range keys {
		if !budget.Spend(keySteps) {
			return nil
		}
		if k.Field == FieldMRI {
			if u := s.user(s.id(k.Value)); u.shown() != nil {
				all = append(all, u.shown())
			}
			continue
		}
		for e := range lookup(s.keys, newKey(k.Field, k.Value)) {
			if all = append(all, e); !budget.Spend(keySteps) {
				return nil
			}
		}
	}
	slices.SortFunc(all, func(a, b *entry) int {
		return cmp.Or(strings.Compare(a.sortName(), b.sortName()), strings.Compare(a.mri(), b.mri()))
	})
	return slices.Compact(all)
}

// takeNames scans the people from pivot on, or only those who are in team if that is not nil.
func (sc *scan) takeNames(names *nameList, pivot *entry, team tree[*entry]) {
	sieves, marksDecide := make([]sieve, len(sc.patterns)), sc.Match == nil && sc.loose == nil
	for i, p := range sc.patterns {
		sieves[i] = p.sieve()
		marksDecide = marksDecide && p.hasOnlyInitials()
	}
	sc.reads = !marksDecide
	var loose sieve
	if sc.loose != nil {
		loose = sc.loose.sieve()
	}
	var members []*entry
	if team != nil {
		members = slices.AppendSeq(make([]*entry, 0, team.Len()), team.Ascend(pivot))
	}
	passed := make([]slots, len(sieves))
	for b, rest := range names.from(pivot) {
		steps := blockSteps
		if team != nil {
			rest, members = b.cutOwn(members)
			steps += memberSteps
		}
		wanted := loose.pass(b, rest&sc.wantedIn(b), &steps)
		var found slots
		for i := range sieves {
			passed[i] = sieves[i].pass(b, wanted, &steps)
			found |= passed[i]
		}
		if !sc.Budget.Spend(steps) || found != 0 && !sc.takeSlots(b, found, passed) {
			return
		}
	}
}

// wantedIn is wants for all entries of a block.
func (sc *scan) wantedIn(b *block) slots {
	wanted := b.all()
	if !sc.Inactive {
		wanted &^= b.marked[markInactive]
	}
	if sc.NoDeleted {
		wanted &^= b.marked[markDeleted]
	}
	if sc.Source != 0 {
		wanted &= b.marked[sourceMark(sc.Source)]
	}
	return wanted
}

func (sc *scan) wants(e *entry) bool {
	return (!e.inactive || sc.Inactive) && (sc.Source == 0 || e.source == sc.Source) && (!sc.NoDeleted || !e.isLockOut())
}

// takeSlots and takeEntry report whether the scan must go on. passed has the entries that may match each pattern.
func (sc *scan) takeSlots(b *block, found slots, passed []slots) bool {
	if !sc.reads && sc.page.addUnseen(found.count(), b.last()) {
		return true
	}
	for i := range found.each {
		c := candidate{entry: b.entries[i]}
		for j := range passed {
			c.patterns |= uint64(passed[j]>>i&1) * patternBit(j)
		}
		sc.waiting = append(sc.waiting, c)
	}
	sc.Budget.Spend(found.count() * len(passed))
	// Matches that need no reading cannot wait, because addUnseen would take later ones before them.
	return sc.reads && len(sc.waiting) < visitedAtOnce || sc.visit()
}

func (sc *scan) takeEntry(e *entry) bool {
	if sc.wants(e) {
		sc.waiting = append(sc.waiting, candidate{entry: e, patterns: math.MaxUint64})
	}
	return sc.Budget.Spend(entrySteps/2) && (len(sc.waiting) < visitedAtOnce || sc.visit())
}

// visitedAtOnce is the number of entries that a scan collects before it reads them.
const visitedAtOnce = 32

// visit tests the waiting entries, and reports whether the scan must go on.
func (sc *scan) visit() bool {
	waiting := sc.waiting
	sc.waiting = waiting[:0]
	if len(waiting) == 0 || sc.Budget.Err() != nil {
		return sc.Budget.Err() == nil
	}
	if sc.Match != nil || sc.loose != nil && sc.loose.number != nil {
		prefetch(waiting, partSourceID)
	} else if sc.reads {
		prefetch(waiting, partMRI)
	}
	p := sc.page
	beforePage := !p.started && !p.position(waiting[len(waiting)-1].entry).after(p.start)
	for i := range waiting {
		matches := !sc.reads || sc.Budget.Spend(entrySteps) && sc.matches(&waiting[i])
		if sc.Budget.Err() != nil {
			return false
		}
		if sc.decided = waiting[i].entry; matches && beforePage {
			p.total++
		} else if matches && !p.add(sc.decided) {
			return false
		}
	}
	return true
}

// prefetch reads a byte from each cache line of the entries before a part. The processor waits for these reads together,
// instead of for one after the other. It is not inlined, so that the compiler keeps the reads.
//
//go:noinline
func prefetch(all []candidate, part int) (sum byte) {
	const cacheLine = 64
	for i := range all {
		sum += byte(all[i].entry.head) + byte(all[i].entry.source)
	}
	for i := range all {
		e := all[i].entry
		for at := 0; at < min(int(e.bounds[part]), 6*cacheLine); at += cacheLine {
			sum += e.data[at]
		}
	}
	return sum
}

func (sc *scan) matches(c *candidate) bool {
	if sc.loose != nil && !sc.loose.matches(c.entry, sc.Budget) {
		return false
	}
	for i := range sc.patterns {
		if c.patterns&patternBit(i) == 0 || !sc.patterns[i].matches(c.entry.part(partWords), sc.Budget) {
			continue
		}
		if sc.Match == nil {
			return true
		}
		c.entry.fill(&sc.person)
		return sc.Budget.Spend(matchSteps+textSteps*len(sc.person.Addresses)) && sc.Match(sc.person)
	}
	return false
}

// Namesakes yields the people, including inactive ones, whose name has the same words as name.
func (s *Snapshot) Namesakes(name string) iter.Seq[Person] {
	words, size := searchText(name)
	return func(yield func(Person) bool) {
		for e := range s.names.ascend(pack(&[partCount]string{partWords: words[:size]}, size)) {
			if e.sortName() != words[:size] || !yield(s.person(e)) {
				return
			}
		}
	}
}

// largeGroup is the fraction of all people from which a walk through all names is faster than reading each member.
const largeGroup = 8

// Groups returns a page of groups.
func (s *Snapshot) Groups(q GroupQuery) (Page[Group], error) {
	patterns, err := patternsOf(q.Text, q.Or)
	if err != nil {
		return Page[Group]{}, err
	}
	p, err := newPager(func(g *groupEntry) position { return position{g.sortName, g.ID} }, q.Cursor, q.Offset, q.Limit, q.Count)
	if err != nil {
		return Page[Group]{}, err
	}
	visit := func(g *groupEntry) bool {
		found := (q.Source == 0 || g.Source == q.Source) &&
			slices.ContainsFunc(patterns, func(p pattern) bool { return p.matches(g.words, q.Budget) }) &&
			(q.Match == nil || q.Budget.Spend(groupSteps) && q.Match(s.group(g)))
		return q.Budget.Spend(entrySteps) && (!found || p.add(g))
	}
	if from := p.from(); q.Member.MRI == "" {
		s.groupNames.Ascend(&groupEntry{sortName: from.name, Group: Group{ID: from.id}})(visit)
	} else {
		joined := s.groupsByName(q.Member)
		q.Budget.Spend(len(joined) * 2 * groupSteps)
		for _, g := range joined {
			if !visit(g) {
				break
			}
		}
	}
	if err := q.Budget.Err(); err != nil {
		return Page[Group]{}, err
	}
	return pageOf(p, s.group), nil
}
