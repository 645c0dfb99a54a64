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

// Part is one page of the data that another store lacks in a shard.
type Part struct {
	Root   uint64 // the shard's digest before the page was read
	Copies []Commit
	Feed   []feed.FeedEntry // the missing feed entries, in order for each origin
	Next   presence.UserID
	More   bool // there is another page; ask for it with Next and an updated Have
}

// Copy returns a user's state and all elements, sorted by key. The bool reports whether anything is stored.
func (t *Table) Copy(u presence.UserID) (Commit, bool, error) {
	c := Commit{User: u}
	found := false
	err := t.reader.View(func(txn *badger.Txn) (err error) {
		c, found, err = t.copyOf(txn, u)
		return err
	})
	return c, found, err
}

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

// HaveSize is the number of bytes per user in the result of Have: the hash of the user's ID and the user's digest.
const HaveSize = 8 + 8

// Have returns a summary of a shard's users, to pass to Differing on another store.
func (t *Table) Have(shard uint16) ([]byte, error) {
	var have []byte
	err := t.walk(shard, presence.UserID{}, func(_ *badger.Txn, u *userSummary) (bool, error) {
		have = binary.BigEndian.AppendUint64(have, u.hash)
		have = binary.BigEndian.AppendUint64(have, u.digest)
		return true, nil
	})
	return have, err
}

// readHave decodes the result of Have into digests by user hash. Wrong content only makes Differing send more users.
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

// Differing returns a page of the data that another store lacks in a shard. See persistence.Store.Differing.
func (t *Table) Differing(shard uint16, have []byte, after presence.UserID, ends []feed.FeedEnd, maxBytes int) (Part, error) {
	root, known := t.Digests.Root(shard) // read first, so that the page is at least as new as root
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

// page is a Part that is being filled.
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
