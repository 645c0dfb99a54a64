package persistence

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/limit"
	"rollcall/presence"
	"rollcall/shard"
)

// Copy reads all of a user, in the caller's goroutine: elements of every kind
// sorted by key, the state, and no feed entry. The bool tells whether there is
// anything.
func (s *Store) Copy(u presence.UserID) (Commit, bool, error) {
	c := Commit{User: u}
	found := false
	err := s.view(func(txn *badger.Txn) (err error) {
		c, found, err = s.copyOf(txn, u)
		return err
	})
	return c, found, err
}

// copyOf gives what can be read of a user.
func (s *Store) copyOf(txn *badger.Txn, u presence.UserID) (Commit, bool, error) {
	var l Loaded
	if err := s.skipUnreadable(l.read(s, txn, u)); err != nil {
		return Commit{User: u}, false, err
	}
	found := l.Found
	prefix := userKey(kindWatch, u, "")
	err := s.scan(txn, prefix, func(_, payload []byte) error {
		e, err := element(payload)
		if err == nil {
			found = true
			l.Record.Merge(e)
		}
		return err
	})
	return Commit{
		User: u, Elements: l.Record.Elements(), State: l.State, Version: l.Version, Wake: l.Wake,
	}, found, err
}

// haveSize is what Have says of one user: the hash of its id, and its digest.
const haveSize = 8 + 8

// Have says in 16 bytes per user what the store has of a shard: Differing of
// another store takes it. It reads in the caller's goroutine.
func (s *Store) Have(shard uint16) ([]byte, error) {
	var have []byte
	err := s.walk(shard, presence.UserID{}, func(_ *badger.Txn, u *userSummary) (bool, error) {
		have = binary.BigEndian.AppendUint64(have, u.hash)
		have = binary.BigEndian.AppendUint64(have, u.digest)
		return true, nil
	})
	return have, err
}

// readHave is the other end of Have. Something else of a fitting length only makes
// more users differ.
func readHave(have []byte) (map[uint64]uint64, error) {
	if len(have)%haveSize != 0 {
		return nil, fmt.Errorf("persistence: %d bytes do not tell what is had of a shard: %w", len(have), presence.ErrValue)
	}
	sums := make(map[uint64]uint64, len(have)/haveSize)
	for ; len(have) > 0; have = have[haveSize:] {
		sums[binary.BigEndian.Uint64(have)] = binary.BigEndian.Uint64(have[8:])
	}
	return sums, nil
}

// Differing reads what the store has of a shard and another one has not, which
// has sent its Have and its FeedEnds: first copies of users in the order of
// their ids, those after a given one, then entries of the feed. A page has at
// most maxBytes, as they are stored, unless a single thing is larger. ErrUnread means that the shard's digest is
// not known yet. It reads in the caller's goroutine.
func (s *Store) Differing(shard uint16, have []byte, after presence.UserID, ends []FeedEnd, maxBytes int) (Part, error) {
	root, known := s.Root(shard) // before the read: what the page has is not older
	if !known {
		return Part{}, ErrUnread
	}
	sums, err := readHave(have)
	if err != nil {
		return Part{}, err
	}
	p := page{Part: Part{Root: root, Next: after}, room: limit.Page{Room: maxBytes}}
	feed := s.feeds.ends(shard)
	err = s.walk(shard, after, func(txn *badger.Txn, u *userSummary) (bool, error) {
		if sum, ok := sums[u.hash]; ok && sum == u.digest {
			p.Next = u.user()
			return true, nil
		}
		return p.add(s, txn, u)
	})
	if err == nil && !p.More {
		err = s.view(func(txn *badger.Txn) (err error) {
			p.Feed, p.More, err = s.feedAfter(txn, feed, shard, ends, &p.room)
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

func (p *page) add(s *Store, txn *badger.Txn, u *userSummary) (more bool, err error) {
	if p.More = !p.room.Take(u.size); p.More {
		return false, nil
	}
	c, found, err := s.copyOf(txn, u.user())
	if err != nil {
		return false, err
	}
	if found {
		p.Copies = append(p.Copies, c)
	}
	p.Next = c.User
	return true, nil
}

// userSummary is one user of a walk.
type userSummary struct {
	owner  []byte // as in its keys
	hash   uint64
	digest uint64
	size   int // bytes of its values
}

func (g *userSummary) user() presence.UserID { return ownerID(g.owner) }

// shardWalk sums up the users of a shard.
type shardWalk struct {
	userKeys
	now     time.Time
	user    userSummary
	expired [][]byte // keys that something spent lies under
}

// walk shows the users of a shard after one of them, in the order of their ids,
// until each returns false. Expired data is removed
// soon, so that it does not make two stores differ for long.
func (s *Store) walk(number uint16, after presence.UserID, each func(*badger.Txn, *userSummary) (bool, error)) error {
	if number >= shard.Count {
		return fmt.Errorf("persistence: there is no shard %d: %w", number, presence.ErrValue)
	}
	w := shardWalk{userKeys: userKeys{store: s}, now: s.cfg.Now()}
	err := s.view(func(txn *badger.Txn) error {
		w.begin(txn, binary.BigEndian.AppendUint16(nil, number), after)
		defer w.end()
		for w.next() {
			owner := w.current[2:]
			w.user = userSummary{owner: owner, hash: ownerHash(owner)}
			if err := w.each(w.add); err != nil {
				return err
			}
			if more, err := each(txn, &w.user); err != nil || !more {
				return err
			}
		}
		return nil
	})
	if err == nil {
		s.prune(w.expired)
	}
	return err
}

// add counts one value of the present user.
func (w *shardWalk) add(k kind, item *badger.Item) error {
	err := open(item, func(payload []byte) error {
		g, err := summarize(k, w.user.hash, payload, w.now)
		if err != nil {
			return err
		}
		w.user.digest += g.digest
		w.user.size += len(payload)
		if g.spent && len(w.expired) < maxPruned {
			w.expired = append(w.expired, item.KeyCopy(nil))
		}
		return nil
	})
	return w.store.skipUnreadable(err)
}
