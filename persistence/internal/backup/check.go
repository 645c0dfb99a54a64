package backup

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"

	"rollcall/internal/pause"
	"rollcall/persistence/internal/feed"
	"rollcall/persistence/internal/kv"
	"rollcall/persistence/internal/quarantine"
	"rollcall/persistence/internal/reader"
	"rollcall/persistence/internal/users"
	"rollcall/persistence/merge"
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
func (s Source) Check(ctx context.Context, c CheckConfig) (CheckReport, error) {
	k := &check{cfg: c, now: s.Now(), report: CheckReport{Node: s.Node}}
	err := s.Reader.View(func(txn *badger.Txn) error {
		if err := k.keys(ctx, s.Reader, txn); err != nil {
			return err
		}
		return s.Users.Walk(ctx, txn, nil, k.unreadable, k.user)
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
func (k *check) keys(ctx context.Context, r *reader.Reader, txn *badger.Txn) error {
	it := kv.Iterate(txn, nil)
	defer it.Close()
	for it.Rewind(); it.Valid() && ctx.Err() == nil; it.Next() {
		item := it.Item()
		switch kv.Kind(item.Key()[0]) {
		case kv.KindPresence, kv.KindWatch, kv.KindBlock:
			continue // by user
		case kv.KindQuarantined:
			k.unreadable(quarantine.OriginalKey(item.Key()))
			continue
		}
		err := quarantine.Validate(item)
		if bad := kv.AsUnreadable(err); bad != nil {
			k.unreadable(bad.Key)
			if err = r.SkipUnreadable(bad); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		switch kv.Kind(item.Key()[0]) {
		case kv.KindPolicy:
			k.report.Policies++
		case kv.KindFeed:
			entries, err := feed.CountEntries(item)
			if err != nil {
				return err
			}
			k.report.Feed += entries
		case kv.KindMeta, kv.KindFeedIndex, kv.KindFeedLate:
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
		k.report.AsideOf = append(k.report.AsideOf, kv.Describe(key))
	}
}

func (k *check) orphan(what string) {
	k.report.Orphans++
	if len(k.report.OrphanKeys) < maxFindings {
		k.report.OrphanKeys = append(k.report.OrphanKeys, what)
	}
}

// user counts what is stored of one user.
func (k *check) user(w *users.Stored) error {
	r := &k.report
	if erased(w.Elements) {
		r.Erased++
	} else if r.Users++; k.cfg.Progress != nil && r.Users%progressEvery == 0 {
		k.cfg.Progress(r.Users)
	}
	if !k.has[w.Shard] {
		k.has[w.Shard] = true
		r.Shards++
	}
	if w.Shard != w.User.Shard() {
		k.orphan(fmt.Sprintf("%s in shard %d", w.User, w.Shard))
	}
	if !w.Wake.IsZero() {
		r.Waking++
	}
	if k.ahead(w) {
		r.Ahead++
		r.AheadUsers = appendFinding(r.AheadUsers, w.User)
	}
	leased := 0
	for i := range w.Elements {
		leased += k.element(w, &w.Elements[i])
	}
	r.Leased += leased
	if leased > 0 && k.forgotten(w) {
		r.Ghosts += leased
		r.GhostUsers = appendFinding(r.GhostUsers, w.User)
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

func appendFinding(list []string, u presence.UserID) []string {
	if len(list) < maxFindings {
		list = append(list, u.String())
	}
	return list
}

// ahead says whether a user has a version that no right clock has given yet.
func (k *check) ahead(w *users.Stored) bool {
	newest := w.Version
	for i := range w.Elements {
		newest = max(newest, w.Elements[i].Stamp.Version)
	}
	return newest.Millis()-k.now.UnixMilli() > presence.MaxAhead.Milliseconds()
}

// element counts one; it is 1 for a session that lives with a device.
func (k *check) element(w *users.Stored, e *presence.Element) (leased int) {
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
		if !w.Blocks {
			k.orphan(fmt.Sprintf("%s of %s", e.Key, w.User))
		}
	}
	return leased
}

// forgotten says that nobody will look at a user's sessions any more: its
// owner has not been told to, or should have long ago.
func (k *check) forgotten(w *users.Stored) bool {
	if k.cfg.Mine != nil && !k.cfg.Mine(w.Shard) {
		return false
	}
	if k.cfg.Awake == nil { // the next start wakes whoever is to be woken
		return w.Wake.IsZero()
	}
	late := w.Wake.IsZero() || k.now.Sub(w.Wake) > overdue
	return late && !k.cfg.Awake(w.User)
}

const (
	// digestPoll is how long a check waits for a digest that is not known yet, or
	// for commits under way.
	digestPoll = 5 * time.Millisecond
	// digestTries is how often a shard's content has to differ from its digest:
	// a commit can come between the two.
	digestTries = 5
)

// checkDigests computes the digest of every shard that holds something from the
// content and holds it against the one that is kept up. One that is not known
// yet is waited for: the writer reads each shard once after the store was opened.
func (s Source) checkDigests(ctx context.Context, k *check) error {
	var left []uint16
	for shard := range uint16(shard.Count) {
		if root, known := s.Users.Digests.Root(shard); k.has[shard] || known && root != 0 {
			left = append(left, shard)
		}
	}
	for len(left) > 0 {
		before := len(left)
		var err error
		left = slices.DeleteFunc(left, func(shard uint16) bool {
			if _, known := s.Users.Digests.Root(shard); !known || err != nil {
				return false
			}
			err = s.checkDigest(ctx, shard, &k.report)
			return true
		})
		if err == nil {
			err = s.Failure.Err()
		}
		if err == nil && len(left) == before {
			err = pause.For(ctx, digestPoll)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkDigest checks a digest that is known.
func (s Source) checkDigest(ctx context.Context, shard uint16, r *CheckReport) error {
	for range digestTries {
		root, _ := s.Users.Digests.Root(shard)
		var sum uint64
		err := s.Reader.View(func(txn *badger.Txn) (err error) {
			sum, err = s.digest(ctx, txn, shard)
			return err
		})
		if err != nil {
			return err
		}
		if sum != 0 { // what is of no user counts for nothing
			for _, e := range s.Feed.Ends(shard) {
				sum += merge.Feed(e.Origin, e.Seq)
			}
		}
		if sum == root {
			return nil
		}
		if err := pause.For(ctx, digestPoll); err != nil {
			return err
		}
	}
	r.WrongDigests++
	if len(r.WrongShards) < maxFindings {
		r.WrongShards = append(r.WrongShards, shard)
	}
	return nil
}

// digest is the sum of the terms of all users of a shard.
func (s Source) digest(ctx context.Context, txn *badger.Txn, shard uint16) (sum uint64, err error) {
	err = s.Users.Walk(ctx, txn, binary.BigEndian.AppendUint16(nil, shard), nil, func(w *users.Stored) error {
		hash := w.User.Hash()
		sum += merge.Version(hash, w.Version)
		for i := range w.Elements {
			sum += merge.Term(hash, w.Elements[i].Key, w.Elements[i].Stamp)
		}
		return nil
	})
	return sum, err
}
