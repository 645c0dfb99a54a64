package persistence

import (
	"sync"
	"time"

	"rollcall/limit"
	"rollcall/presence"
	"rollcall/shard"
)

const (
	// largeValue is the size from which a user's presence value, all of which is
	// written whatever changes, waits for those of others.
	largeValue = 16 << 10
	maxLarge   = 1 << 17 // users whose size is remembered
	// largeWait is how long a change of a large value may have to wait. One that would
	// wait longer is refused.
	largeWait = 2500 * time.Millisecond
)

// largeUsers are the sizes of large presence values, by UserID.Hash. Those of users who
// were neither read nor written for very long are not known.
type largeUsers struct {
	mu sync.RWMutex
	of map[uint64]int
}

func (l *largeUsers) size(user uint64) int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.of[user]
}

func (l *largeUsers) note(user uint64, size int) {
	if was := l.size(user); was == size || was == 0 && size < largeValue {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case size < largeValue:
		delete(l.of, user)
		return
	case l.of == nil || len(l.of) >= maxLarge:
		l.of = make(map[uint64]int)
	}
	l.of[user] = size
}

// Large tells whether much is stored of a user, as far as is known: what is said of
// others is not to wait for it.
func (s *Store) Large(u presence.UserID) bool { return s.writer.largeUsers.size(u.Hash()) > 0 }

// Behind tells whether a change of this user would have to wait too long. Changes of
// users of whom little is stored do not wait for others.
func (s *Store) Backlogged(u presence.UserID) bool {
	if !s.Large(u) {
		return false
	}
	w := s.writer
	w.mu.Lock()
	defer w.mu.Unlock()
	turns := w.largeQueued / w.store.cfg.largeRoom()
	return time.Duration(turns)*w.largeBatchTime > largeWait
}

// largeRoom is what large values may take of a transaction: the rest is for others.
func (c *Config) largeRoom() int { return max(1, c.maxBatchSize()*3/4) }

// pace learns how long a turn with large values takes.
func (w *writer) pace(bytes int, took time.Duration) {
	if bytes == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.largeBatchTime += (took - w.largeBatchTime) / 4
}

func sizeOf(ops []*write) (bytes int) {
	for _, op := range ops {
		bytes += op.size
	}
	return bytes
}

// each shows the shards of which the operation writes something, where that is in an
// order. All else may go before or after anything.
func (op *write) each(show func(shard uint16)) {
	switch step := op.step.(type) {
	case *userWrite:
		show(uint16(step.hash % shard.Count))
	case *mergeWrite:
		for _, c := range step.changes {
			show(uint16(c.hash % shard.Count))
		}
		for _, w := range step.feed {
			if w.entry.Marker() {
				show(uint16(w.entry.Version))
			} else {
				show(w.entry.User.Shard())
			}
		}
	}
}

// weigh gives the bytes of the large values that the operation writes anew.
func (l *largeUsers) weigh(op *write) (size int) {
	switch step := op.step.(type) {
	case *userWrite:
		return l.sizeOf(step)
	case *mergeWrite:
		for _, c := range step.changes {
			size += l.sizeOf(c)
		}
	}
	return size
}

func (l *largeUsers) sizeOf(c *userWrite) int {
	if !c.writesPresence {
		return 0
	}
	return l.size(c.hash)
}

// nextBatch parts a queue into what is written next and what waits: all that is small,
// and of the large as much as there is room for, first the oldest, then what small
// ones of the same shard wait for. Writes of one shard stay in order.
func nextBatch(queue []*write, room, most int) (now, later []*write) {
	var large, awaited, held shard.Set
	for _, op := range queue {
		op.each(func(shard uint16) {
			if op.size > 0 {
				large.Add(shard)
			} else if large.Has(shard) {
				awaited.Add(shard)
			}
		})
	}
	page, chosen := limit.Page{Room: room}, make([]bool, len(queue))
	choose := func(which func(op *write) bool) {
		for i, op := range queue {
			if op.size > 0 && !chosen[i] && which(op) {
				chosen[i] = page.Take(op.size)
			}
		}
	}
	choose(func(*write) bool { return page.Used == 0 })
	choose(func(op *write) bool { return op.within(&awaited) })
	choose(func(*write) bool { return true })
	for i, op := range queue {
		if len(now) < most && (op.size == 0 || chosen[i]) && !op.within(&held) {
			now = append(now, op)
			continue
		}
		later = append(later, op)
		op.each(held.Add)
	}
	return now, later
}

func (op *write) within(shards *shard.Set) (any bool) {
	op.each(func(shard uint16) { any = any || shards.Has(shard) })
	return any
}
