package users

import (
	"fmt"

	"rollcall/persistence/internal/feed"
	"rollcall/persistence/internal/writer"
)

// Merge validates and queues users and feed entries from other nodes. See persistence.Store.Merge.
func (t *Table) Merge(cs []Commit, entries []feed.FeedEntry, done func(changed []bool, err error)) {
	a := &mergeWrite{table: t, changed: make([]bool, len(cs)), done: done}
	spare := len(cs) > 0
	for i := range cs {
		spare = spare && cs[i].Spare
		a.take(i, &cs[i])
	}
	for i := range entries {
		w, err := encodeRemote(&entries[i])
		if err != nil {
			done(nil, err)
			return
		}
		a.feed = append(a.feed, w)
	}
	t.writer.Add(&writer.Write{Step: a, Spare: spare, Done: a.finish})
}

// Refused is the error of a Merge that stored all users but some. It maps their indexes to the reasons.
type Refused map[int]error

func (r Refused) Error() string {
	for _, err := range r {
		return fmt.Sprintf("%d users were not stored, one of them: %v", len(r), err)
	}
	return "no user was refused"
}

// mergeWrite is the writer's step for a Merge. Its parts are the users' writes, followed by the feed entries.
type mergeWrite struct {
	table   *Table
	changes []*userWrite
	places  []int // for each element of changes, its index in changed
	feed    []*feed.Encoded
	changed []bool
	refused Refused
	done    func([]bool, error)
}

func (a *mergeWrite) take(i int, c *Commit) {
	for _, part := range split(*c) {
		step, err := a.table.newChange(&part, false)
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

func (a *mergeWrite) Apply(b *writer.Batch, part int) (int, error) {
	for ; part < len(a.changes); part++ {
		c, i := a.changes[part], a.places[part]
		switch err := c.write(b); {
		case writer.IsRefusal(err):
			a.refuse(i, err)
		case err != nil:
			return part, err
		case c.changed:
			a.changed[i] = true
		}
	}
	for ; part < len(a.changes)+len(a.feed); part++ {
		w := a.feed[part-len(a.changes)]
		if err := b.Reserve(w.Size()); err != nil {
			return part, err
		}
		if err := a.table.feed.AppendRemote(b, w, 0); err != nil {
			return part, err
		}
	}
	return part, nil
}

func (a *mergeWrite) Queued() (largeBytes int) {
	for _, c := range a.changes {
		largeBytes += c.Queued()
	}
	return largeBytes
}

func (a *mergeWrite) Shards() (shards []uint16) {
	for _, c := range a.changes {
		shards = append(shards, c.Shards()...)
	}
	for _, w := range a.feed {
		shards = append(shards, w.Shard())
	}
	return shards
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

func encodeRemote(e *feed.FeedEntry) (*feed.Encoded, error) {
	if !e.Marker() {
		if err := checkUser(e.User); err != nil {
			return nil, fmt.Errorf("persistence: feed entry %d: %w", e.Seq, err)
		}
	}
	return feed.Encode(e)
}
