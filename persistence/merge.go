package persistence

import (
	"fmt"

	"rollcall/limit"
	"rollcall/messages"
	"rollcall/presence"
)

// Merge merges what other nodes have sent: copies or parts of users, and
// entries of their feeds, which are taken where they follow what is there. done
// is called exactly once, with changed[i] telling whether cs[i] brought
// something newer: at once with a refusal, or by the writer when all of it is
// on the disk. With Refused, which names them, some users are not, and all else
// is. With another error a part may be stored, which is harmless: it merges
// again. done must not block.
func (s *Store) Merge(cs []Commit, feed []FeedEntry, done func(changed []bool, err error)) {
	if s.guard.low.Load() {
		done(nil, ErrStorageLow)
		return
	}
	a := &mergeWrite{changed: make([]bool, len(cs)), done: done}
	spare := len(cs) > 0
	for i := range cs {
		spare = spare && cs[i].Spare
		a.take(s, i, &cs[i])
	}
	for i := range feed {
		w, err := s.mergeEntry(&feed[i])
		if err != nil {
			done(nil, err)
			return
		}
		a.feed = append(a.feed, w)
	}
	s.writer.add(&write{step: a, spare: spare, done: a.finish})
}

// Refused are users of a Merge that cannot be stored, by their places in it,
// each with the reason.
type Refused map[int]error

func (r Refused) Error() string {
	for _, err := range r {
		return fmt.Sprintf("%d users were not stored, one of them: %v", len(r), err)
	}
	return "no user was refused"
}

// mergeWrite is a Merge on its way. Each user's change and each entry of the
// feed is a part of it. Only the writer touches it once it is queued.
type mergeWrite struct {
	changes []*userWrite
	places  []int // places in changed
	feed    []*feedWrite
	changed []bool
	refused Refused
	done    func([]bool, error)
}

func (a *mergeWrite) take(s *Store, i int, c *Commit) {
	for _, part := range split(*c) {
		step, err := s.newChange(&part, false)
		if err != nil {
			a.refuse(i, err)
			return
		}
		a.changes, a.places = append(a.changes, step), append(a.places, i)
	}
}

func (a *mergeWrite) refuse(i int, err error) {
	if a.refused == nil {
		a.refused = Refused{}
	}
	a.refused[i] = err
}

func (a *mergeWrite) apply(b *batch, part int) (int, error) {
	for ; part < len(a.changes); part++ {
		c, i := a.changes[part], a.places[part]
		switch err := c.write(b); {
		case callers(err):
			a.refuse(i, err)
		case err != nil:
			return part, err
		case c.changed:
			a.changed[i] = true
		}
	}
	for ; part < len(a.changes)+len(a.feed); part++ {
		w := a.feed[part-len(a.changes)]
		if err := b.room(w.bytes()); err != nil {
			return part, err
		}
		b.page.Used += w.bytes()
		if err := b.heads.appendRemote(b.txn, w, 0); err != nil {
			return part, err
		}
	}
	return part, nil
}

func (a *mergeWrite) finish(err error) {
	switch {
	case err != nil:
		a.done(nil, err)
	case a.refused != nil:
		a.done(a.changed, a.refused)
	default:
		a.done(a.changed, nil)
	}
}

func (s *Store) mergeEntry(e *FeedEntry) (*feedWrite, error) {
	if !e.Marker() {
		if err := checkUser(e.User); err != nil {
			return nil, fmt.Errorf("persistence: feed entry %d: %w", e.Seq, err)
		}
	}
	return s.feedWrite(e)
}

// separateBytes is how much of lists and blocks one change has.
const separateBytes = 128 << 10

// split parts what says very much of lists and blocks, which have keys of their
// own, so that no part fills a transaction. The first part has all else.
func split(c Commit) []Commit {
	var separate, others []presence.Element
	for _, e := range c.Elements {
		if isSeparate(e.Key) {
			separate = append(separate, e)
		}
	}
	if len(separate) < 2 {
		return []Commit{c}
	}
	pages := limit.Pages(separateBytes, separate, func(e presence.Element) int { return messages.FromElement(e).SizeVT() })
	if len(pages) == 1 {
		return []Commit{c}
	}
	for _, e := range c.Elements {
		if !isSeparate(e.Key) {
			others = append(others, e)
		}
	}
	parts := []Commit{c}
	parts[0].Elements = others
	for _, page := range pages {
		parts = append(parts, Commit{User: c.User, Elements: page})
	}
	return parts
}

func isSeparate(key presence.Key) bool {
	kind, _ := key.Split()
	return kind == presence.KindBlock || kind == presence.KindWatch
}
