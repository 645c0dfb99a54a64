package users

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/dgraph-io/badger/v4"

	"rollcall/limit"
	"rollcall/persistence/internal/feed"
	"rollcall/persistence/internal/kv"
	"rollcall/presence"
)

// ErrUnread means that the digest of a shard is not known yet.
var ErrUnread = errors.New("persistence: the shard is still being read, ask again soon")

// Part is a page of what one store has of a shard and another has not.
type Part struct {
	Root   uint64 // of the shard, read before the page
	Copies []Commit
	Feed   []feed.FeedEntry // of each origin in order, after what the other has
	Next   presence.UserID
	More   bool // go on after Next, with what is had then
}

// Copy reads all of a user, in the caller's goroutine: elements of every kind
// sorted by key, the state, and no feed entry. The bool tells whether there is
// anything.
func (t *Table) Copy(u presence.UserID) (Commit, bool, error) {
	c := Commit{User: u}
	found := false
	err := t.reader.View(func(txn *badger.Txn) (err error) {
		c, found, err = t.copyOf(txn, u)
		return err
	})
	return c, found, err
}

// copyOf gives what can be read of a user.
func (t *Table) copyOf(txn *badger.Txn, u presence.UserID) (Commit, bool, error) {
	var l Loaded
	if err := t.reader.SkipUnreadable(t.read(txn, u, &l)); err != nil {
		return Commit{User: u}, false, err
	}
	found := l.Found
	err := t.eachElement(txn, kv.UserKey(kv.KindWatch, u, ""), func(_ []byte, e presence.Element) {
		found = true
		l.Record.Merge(e)
	})
	return Commit{
		User: u, Elements: l.Record.Elements(), State: l.State, Version: l.Version, Wake: l.Wake,
	}, found, err
}

// HaveSize is what Have says of one user: the hash of its id, and its digest.
const HaveSize = 8 + 8

// Have says in 16 bytes per user what the store has of a shard: Differing of
// another store takes it. It reads in the caller's goroutine.
func (t *Table) Have(shard uint16) ([]byte, error) {
	var have []byte
	err := t.walk(shard, presence.UserID{}, func(_ *badger.Txn, u *userSummary) (bool, error) {
		have = binary.BigEndian.AppendUint64(have, u.hash)
		have = binary.BigEndian.AppendUint64(have, u.digest)
		return true, nil
	})
	return have, err
}

// readHave is the other end of Have. Something else of a fitting length only makes
// more users differ.
func readHave(have []byte) (map[uint64]uint64, error) {
	if len(have)%HaveSize != 0 {
		return nil, fmt.Errorf("persistence: %d bytes do not tell what is had of a shard: %w", len(have), presence.ErrValue)
	}
	sums := make(map[uint64]uint64, len(have)/HaveSize)
	for ; len(have) > 0; have = have[HaveSize:] {
		sums[binary.BigEndian.Uint64(have)] = binary.BigEndian.Uint64(have[8:])
	}
	return sums, nil
}

// Differing reads what the store has of a shard and another one has not, which
// has sent its Have and its FeedEnds: first copies of users in the order of
// their ids, those after a given one, then entries of the feed. A page has at
// most maxBytes, as they are stored, unless a single thing is larger. ErrUnread means that the shard's digest is
// not known yet. It reads in the caller's goroutine.
func (t *Table) Differing(shard uint16, have []byte, after presence.UserID, ends []feed.FeedEnd, maxBytes int) (Part, error) {
	root, known := t.Digests.Root(shard) // before the read: what the page has is not older
	if !known {
		return Part{}, ErrUnread
	}
	sums, err := readHave(have)
	if err != nil {
		return Part{}, err
	}
	p := page{Part: Part{Root: root, Next: after}, room: limit.Page{Room: maxBytes}}
	chains := t.feed.Chains(shard)
	err = t.walk(shard, after, func(txn *badger.Txn, u *userSummary) (bool, error) {
		if sum, ok := sums[u.hash]; ok && sum == u.digest {
			p.Next = u.user()
			return true, nil
		}
		return p.add(t, txn, u)
	})
	if err == nil && !p.More {
		err = t.reader.View(func(txn *badger.Txn) (err error) {
			p.Feed, p.More, err = chains.After(txn, ends, &p.room)
			return err
		})
	}
	if !p.More {
		p.Next = presence.UserID{}
	}
	return p.Part, err
}

// page is a Part that is being read.
type page struct {
	Part
	room limit.Page
}

func (p *page) add(t *Table, txn *badger.Txn, u *userSummary) (more bool, err error) {
	if p.More = !p.room.Take(u.size); p.More {
		return false, nil
	}
	c, found, err := t.copyOf(txn, u.user())
	if err != nil {
		return false, err
	}
	if found {
		p.Copies = append(p.Copies, c)
	}
	p.Next = c.User
	return true, nil
}
