package persistence

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/presence"
	"rollcall/shard"
)

// CheckConfig is what a check knows beside the store. The zero value is for a
// store that nobody serves.
type CheckConfig struct {
	// Mine says whether this node looks after the users of a shard; nil: of all.
	Mine func(shard uint16) bool
	// Awake says whether a user is in memory, where its sessions end by
	// themselves; nil: nobody is.
	Awake func(u presence.UserID) bool
	// Progress, which may be nil, is called often with the users so far.
	Progress func(users int)
}

// CheckReport is what is in a store and what is wrong with it. Each list has at
// most maxFindings entries; the number beside it counts all.
type CheckReport struct {
	Node     uint64 `json:"node,string"`
	Shards   int    `json:"shards"` // of which something is stored
	Users    int    `json:"users"`
	Erased   int    `json:"erased"`   // further users, of whom only cleared elements are left
	Sessions int    `json:"sessions"` // live by what is stored; renewals are not
	Leased   int    `json:"leased"`   // that live with a device and have not ended
	Lists    int    `json:"lists"`    // live ones
	Blocks   int    `json:"blocks"`   // live ones
	Expired  int    `json:"expired"`  // elements that are over and wait to be removed
	Cleared  int    `json:"cleared"`  // elements that remember that they were cleared
	Policies int    `json:"policies"`
	Feed     int    `json:"feed"` // changes in the feed
	Waking   int    `json:"waking"`

	Orphans      int      `json:"orphans"` // values that no read would find
	OrphanKeys   []string `json:"orphanKeys,omitempty"`
	Ghosts       int      `json:"ghosts"` // leased sessions that nothing would end
	GhostUsers   []string `json:"ghostUsers,omitempty"`
	Ahead        int      `json:"ahead"` // users with a version from the future
	AheadUsers   []string `json:"aheadUsers,omitempty"`
	WrongDigests int      `json:"wrongDigests"` // shards whose digest is not that of their content
	WrongShards  []uint16 `json:"wrongShards,omitempty"`
	Aside        int      `json:"aside"` // values that could not be read and were quarantined in the last days
	AsideOf      []string `json:"asideOf,omitempty"`
}

// maxFindings bounds each list of a report.
const maxFindings = 20

// ErrCheck is the outcome of a check that has found something wrong.
var ErrCheck = errors.New("persistence: the check has found something wrong")

// err is nil for a report without findings.
func (r *CheckReport) err() error {
	if r.Orphans+r.Ghosts+r.Ahead+r.WrongDigests+r.Aside == 0 {
		return nil
	}
	return fmt.Errorf("%w: %d orphans, %d ghosts, %d users from the future, %d wrong digests, %d unreadable values",
		ErrCheck, r.Orphans, r.Ghosts, r.Ahead, r.WrongDigests, r.Aside)
}

// Wrong says whether the report has findings.
func (r *CheckReport) Wrong() bool { return r.err() != nil }

// overdue is how long after its time a user should have been woken.
const overdue = 2 * time.Minute

// Check reads everything in the store, which verifies every checksum, and counts
// it, in the caller's goroutine and from one moment's view. Then it computes the
// digest of every shard anew. Commits go on meanwhile; Close waits for the end.
func (s *Store) Check(ctx context.Context, c CheckConfig) (CheckReport, error) {
	k := &check{cfg: c, now: s.cfg.Now(), report: CheckReport{Node: s.Node()}}
	err := s.view(func(txn *badger.Txn) error {
		if err := k.keys(ctx, s, txn); err != nil {
			return err
		}
		w := walker{userKeys{store: s, bad: k.unreadable}}
		return w.run(ctx, txn, nil, k.user)
	})
	if err == nil {
		err = s.checkDigests(ctx, k)
	}
	return k.report, err
}

// check is one under way.
type check struct {
	cfg    CheckConfig
	now    time.Time
	report CheckReport
	has    [shard.Count]bool
}

// keys looks at every key and verifies what is of no user.
func (k *check) keys(ctx context.Context, s *Store, txn *badger.Txn) error {
	it := keysOf(txn, nil)
	defer it.Close()
	for it.Rewind(); it.Valid() && ctx.Err() == nil; it.Next() {
		item := it.Item()
		switch kind(item.Key()[0]) {
		case kindPresence, kindWatch, kindBlock:
			continue // by user
		case kindAside:
			k.unreadable(item.Key()[min(asideHead, len(item.Key())-1):])
			continue
		}
		err := readable(item)
		if bad := singleValue(err); bad != nil {
			k.unreadable(bad.key)
			if err = s.skipUnreadable(bad); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		switch kind(item.Key()[0]) {
		case kindPolicy:
			k.report.Policies++
		case kindFeed:
			entries, _, err := feedPageItem(item)
			if err != nil {
				return err
			}
			k.report.Feed += entries
		case kindMeta, kindFeedIndex, kindFeedLate:
		default:
			k.orphan(fmt.Sprintf("%x", item.Key()))
		}
	}
	return ctx.Err()
}

// unreadable counts a value that cannot be read, by the key under which it lies or lay.
func (k *check) unreadable(key []byte) {
	k.report.Aside++
	if len(k.report.AsideOf) < maxFindings {
		k.report.AsideOf = append(k.report.AsideOf, ownerName(key))
	}
}

func (k *check) orphan(what string) {
	k.report.Orphans++
	if len(k.report.OrphanKeys) < maxFindings {
		k.report.OrphanKeys = append(k.report.OrphanKeys, what)
	}
}

// user counts what is stored of one user.
func (k *check) user(w *walked) error {
	r := &k.report
	c := w.copy()
	if erased(c.Elements) {
		r.Erased++
	} else if r.Users++; k.cfg.Progress != nil && r.Users%progressEvery == 0 {
		k.cfg.Progress(r.Users)
	}
	if !k.has[w.shard] {
		k.has[w.shard] = true
		r.Shards++
	}
	if w.shard != w.user.Shard() {
		k.orphan(fmt.Sprintf("%s in shard %d", w.user, w.shard))
	}
	if !w.stored.Wake.IsZero() {
		r.Waking++
	}
	if k.ahead(&c) {
		r.Ahead++
		r.AheadUsers = few(r.AheadUsers, w.user)
	}
	leased := 0
	for i := range c.Elements {
		leased += k.element(w, &c.Elements[i])
	}
	r.Leased += leased
	if leased > 0 && k.forgotten(w) {
		r.Ghosts += leased
		r.GhostUsers = few(r.GhostUsers, w.user)
	}
	return nil
}

// erased tells whether a user was erased and has stored nothing since.
func erased(elements []presence.Element) (marked bool) {
	for _, e := range elements {
		if e.Value != nil {
			return false
		}
		marked = marked || e.Key == presence.ErasedKey
	}
	return marked
}

func few(list []string, u presence.UserID) []string {
	if len(list) < maxFindings {
		list = append(list, u.String())
	}
	return list
}

// ahead says whether a user has a version that no right clock has given yet.
func (k *check) ahead(c *Commit) bool {
	newest := c.Version
	for i := range c.Elements {
		newest = max(newest, c.Elements[i].Stamp.Version)
	}
	return newest.Millis()-k.now.UnixMilli() > presence.MaxAhead.Milliseconds()
}

// element counts one; it is 1 for a session that lives with a device.
func (k *check) element(w *walked, e *presence.Element) (leased int) {
	r := &k.report
	kind, _ := e.Key.Split()
	if s, ok := e.Value.(presence.Session); ok && s.Leased {
		leased = 1
	}
	switch {
	case e.Value == nil:
		r.Cleared++
	case !e.Live(k.now) && leased == 0:
		r.Expired++
	case kind == presence.KindSession:
		r.Sessions++
	case kind == presence.KindWatch:
		r.Lists++
	case kind == presence.KindBlock:
		r.Blocks++
		if !w.stored.Blocks {
			k.orphan(fmt.Sprintf("%s of %s", e.Key, w.user))
		}
	}
	return leased
}

// forgotten says that nobody will look at a user's sessions any more: its
// owner has not been told to, or should have long ago.
func (k *check) forgotten(w *walked) bool {
	if k.cfg.Mine != nil && !k.cfg.Mine(w.shard) {
		return false
	}
	if k.cfg.Awake == nil { // the next start wakes whoever is to be woken
		return w.stored.Wake.IsZero()
	}
	late := w.stored.Wake.IsZero() || k.now.Sub(w.stored.Wake) > overdue
	return late && !k.cfg.Awake(w.user)
}
