package user

import (
	"time"

	"rollcall/actors/env"
	"rollcall/actors/online"
	"rollcall/actors/write"
	"rollcall/cluster"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/topology"
	"rollcall/internal/limit"
	"rollcall/messages"
	"rollcall/presence"
)

// keepCleared is how long a cleared element stays in the record as a tombstone.
const keepCleared = online.KeepTombstones

// record holds a user's presence: the elements from which the state is derived, the last committed state, and the
// commits in progress.
type record struct {
	mailbox         *mailbox.Mailbox
	presence.Record // includes the changes that are not committed yet
	env             *env.Env
	writes          *write.Stamper
	id              presence.UserID
	state           presence.State // the last committed state
	version         presence.Version
	clock           presence.Clock
	gone            bool // the directory has the user as deactivated or retired, so no source is shown
	// incomplete is set while other replicas may have blocks that this node lacks. Meanwhile only the user's own endpoints get
	// new states.
	incomplete bool
	renames    renames
	// maybeLost is set if the record may be on too few disks. Even a publish that changes nothing must then store the
	// record again. The flag is set after a commit that was not confirmed. If changes must be stored on several nodes,
	// it is also set after every read or merge.
	maybeLost      bool
	listsMaybeLost bool           // like maybeLost, for the user's watch lists
	pending        *pendingCommit // the commit in progress, or nil
	queued         *pendingCommit // the changes that will be committed after pending, or nil
}

func (r *record) policy() *presence.Policy { return &r.env.Policies.Of(r.id.Tenant).Policy }

// aggregate returns the user's state at now, and the time of its next time-driven change.
func (r *record) aggregate(now time.Time) (presence.State, time.Time) {
	return r.aggregateAfter(now, r.state)
}

// aggregateAfter is like aggregate for a user whose previous state was last.
func (r *record) aggregateAfter(now time.Time, last presence.State) (presence.State, time.Time) {
	state, next := presence.AggregateAfter(&r.Record, now, r.rules(), last)
	if r.gone {
		state = r.unpublished()
	}
	if state.Note.Data != "" && !r.env.Node.Table().AllSpeak(topology.NoteDataProtocol) {
		// A node has been rolled back. It drops the data, so its checksums would never agree with this owner's.
		state.Note.Data = ""
	}
	return state, online.NextChange(next)
}

// catchUp makes a change that was caused by time alone visible while its commit is still in progress. Otherwise the
// first reader after loading could see, for example, a call that has already ended.
func (r *record) catchUp() {
	if f := r.pending; f != nil && f.origin == byTime {
		r.state = f.state
		r.version = f.version
	}
}

// noteUse copies the time of last activity from the sessions to the state. Call it before a session ends, because
// ongoing activity is recorded only in the session.
func (r *record) noteUse() {
	if s := &r.state; s.Availability != presence.Offline && s.LastActive != 0 {
		s.LastActive = max(s.LastActive, r.LastUsedAs(*s))
	}
}

func (r *record) stampOf(endpoint string) presence.Stamp {
	e, _ := r.Get(presence.SessionKey(endpoint))
	return e.Stamp
}

// block returns the stored block element for a viewer. It ignores changes that are not committed yet.
func (r *record) block(viewer presence.UserID) presence.Element {
	if !r.MayBlock() {
		return presence.Element{} // most users block nobody, so avoid building the key
	}
	key := presence.BlockKey(viewer)
	for _, f := range [...]*pendingCommit{r.pending, r.queued} {
		if f == nil {
			continue
		}
		for _, e := range f.replaced {
			if e.Key == key {
				return e
			}
		}
	}
	e, _ := r.Get(key)
	return e
}

// endSurplus ends the application sessions that exceed the per-user limit, and returns the elements to store.
func (r *record) endSurplus(now time.Time) []presence.Element {
	surplus := r.Surplus(now)
	if len(surplus) == 0 {
		return nil
	}
	ended, err := r.Apply(surplus, presence.Stamp{Version: r.clock.Next(now), Node: r.env.Seed}, now)
	if err != nil {
		r.env.Log.Error("sessions of applications could not be ended", "user", r.id, "error", err)
	}
	return ended
}

// listBlocks returns one page of the user's blocks.
func (r *record) listBlocks(m *messages.ListBlocks) *messages.Blocks {
	now := r.env.Now()
	page := limit.Page{Room: cluster.PageBytes}
	a := &messages.Blocks{}
	var users []presence.UserID
	for _, e := range r.Kind(presence.KindBlock) { // on the wire the list has all choices, as blocks of reserved users
		_, rest := e.Key.Split()
		blocked, err := presence.ParseTarget(rest, r.id.Tenant)
		if err != nil || !e.Live(now) || string(e.Key) <= m.After {
			continue
		}
		if a.More = !page.Take(len(e.Key)); a.More {
			break
		}
		users = append(users, blocked)
	}
	a.Users = messages.FromUsers(users)
	return a
}
