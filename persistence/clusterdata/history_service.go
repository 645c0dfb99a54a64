package clusterdata

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/internal/condition"
	"rollcall/internal/logging"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/persistence/history"
	"rollcall/persistence/table/policy"
	"rollcall/persistence/table/records"
	"rollcall/persistence/users"
	"rollcall/presence"
)

// The files named history_* maintain the users' presence history on a node and query it across the cluster.
//
// History flushes and compacts the node's history files, answers other nodes' requests from them, and fetches
// records that the node missed. The history is best effort: its failures are logged and never affect presence.
// Package persistence/history defines the files; user actors create the records.

const (
	readers       = 2   // goroutines that answer requests
	maxQueued     = 256 // requests that may wait for a reader
	flushInterval = time.Second
	sweepPeriod   = time.Hour // every bucket is compacted once in this period
)

// HistoryConfig configures a History.
type HistoryConfig struct {
	Node     *cluster.Node
	Policies *policy.Policies
	Past     *records.Past
	Log      *slog.Logger
	Now      func() time.Time
	Panics   *logging.Panics
	// AskUser sends q to the user's actor and waits for the answer.
	AskUser func(ctx context.Context, u presence.UserID, q *messages.ReadSources) (*messages.Sources, error)

	Files     *history.Log                                // nil if this node keeps no history
	LocalCopy func(presence.UserID) (users.Commit, error) // reads a user from this node's disk; required with Files
	LeaseTime time.Duration                               // how long a stored session is taken to be in use
}

// History is one node's part in the history. A node that keeps no history can still query the others.
type History struct {
	cfg      HistoryConfig
	requests chan request
	warnings *logging.Limited
	failure  condition.Recent[error]
	stop     context.CancelFunc
	running  sync.WaitGroup
}

type request struct {
	msg   proto.Message
	reply func(proto.Message)
}

// startHistory returns a History. If the node keeps a history, it also registers the message handlers and
// starts the background goroutines.
func startHistory(c HistoryConfig) *History {
	s := &History{cfg: c}
	if !s.Enabled() {
		return s
	}
	ctx, stop := context.WithCancel(context.Background())
	s.requests, s.warnings, s.stop = make(chan request, maxQueued), logging.NewLimited(c.Log, c.Now), stop
	cluster.HandleAll(c.Node, s.enqueue, &messages.ReadSources{}, &messages.ReadHistory{}, &messages.PullHistory{}, &messages.EraseHistory{})
	s.running.Go(func() { s.writeFiles(ctx) })
	s.running.Go(func() { s.repair(ctx) })
	for range readers {
		s.running.Go(func() { s.serveRequests(ctx) })
	}
	return s
}

// Close stops the goroutines and flushes the remaining records.
func (s *History) Close() {
	if s.Enabled() {
		s.stop()
		s.running.Wait()
		s.warn(s.cfg.Files.Flush(s.retention()))
	}
}

// Enabled reports whether this node keeps a history.
func (s *History) Enabled() bool { return s.cfg.Files != nil }

// retention returns which records are kept. Until the policies are known, that is all but the oldest.
func (s *History) retention() history.Retention {
	if !s.cfg.Past.Known() {
		return history.Retention{Now: s.cfg.Now(), Of: func(presence.TenantID) time.Duration { return presence.MaxHistory }}
	}
	return history.Retention{
		Now:   s.cfg.Now(),
		Of:    func(t presence.TenantID) time.Duration { return s.cfg.Policies.Of(t).History },
		Hides: s.hides,
	}
}

// hides reports whether an earlier policy or a missing consent hides a user's record.
func (s *History) hides(u presence.UserID, r history.Record) bool {
	if r.ID() <= s.cfg.Policies.Cutoffs(u.Tenant).All {
		return true
	}
	return s.cfg.Past.NeedsConsent(u.Tenant, r.ID()) && !stateIn(r).Consented(r.ID(), s.cfg.Past.WithdrawnAt(u))
}

// stateIn returns the state in a user's record, or the zero state if that cannot be decoded.
func stateIn(r history.Record) presence.State {
	var m messages.Sources
	if m.UnmarshalVT(r.Payload()) != nil {
		return presence.State{}
	}
	return messages.ToState(m.State)
}

func (s *History) writeFiles(ctx context.Context) {
	defer s.cfg.Panics.All("writing the history files")
	sweep := time.NewTicker(sweepPeriod / history.Buckets)
	defer sweep.Stop()
	// Start compacting at a bucket that depends on the time, so that a node that restarts often still reaches all
	// buckets.
	bucket := int(s.cfg.Now().Unix() % history.Buckets)
	for {
		select {
		case <-wheel.Tick(flushInterval):
			s.warn(s.cfg.Files.Flush(s.retention()))
		case <-sweep.C:
			bucket = (bucket + 1) % history.Buckets
			s.warn(s.cfg.Files.Compact(bucket, nil, s.retention()))
		case <-ctx.Done():
			return
		}
	}
}

// Conditions returns the last result of the history's files.
func (s *History) Conditions() []condition.Result {
	r := condition.Part{Check: "store", Subject: "history"}.OK()
	if err := s.failure.Get(); err != nil {
		r = r.Failing("Look at the node's disk, and at the folder history in its data directory. Presence is not affected.", "The history cannot be read or written: %v", err)
	}
	return []condition.Result{r}
}

func (s *History) warn(err error) {
	if errors.As(err, new(syscall.Errno)) { // other errors are about one request
		s.failure.Set(err)
	}
	if err != nil {
		s.warnings.Warn(s.cfg.Node.ID, "the history cannot be read or written; presence is not affected", "error", err)
	}
}

// enqueue passes a request to the reader goroutines, or refuses it if their queue is full.
func (s *History) enqueue(_ string, msg proto.Message, reply func(proto.Message)) {
	select {
	case s.requests <- request{msg, reply}:
	default:
		reply(messages.StatusOf(messages.ErrOverloaded))
	}
}

func (s *History) serveRequests(ctx context.Context) {
	defer s.cfg.Panics.All("serving history requests")
	for {
		select {
		case r := <-s.requests:
			s.serveRequest(r)
		case <-ctx.Done():
			return
		}
	}
}

func (s *History) serveRequest(r request) {
	defer s.cfg.Panics.One("a history request")
	var answer proto.Message
	var err error
	switch m := r.msg.(type) {
	case *messages.PullHistory:
		answer, err = s.cfg.Files.Differing(m)
	case *messages.ReadHistory:
		answer, err = s.readLocal(m)
	case *messages.ReadSources:
		answer, err = s.storedSources(m)
	case *messages.EraseHistory:
		answer, err = s.eraseLocal(m)
	}
	if s.warn(err); err != nil {
		answer = messages.StatusOf(err)
	}
	r.reply(answer)
}

func (s *History) readLocal(m *messages.ReadHistory) (*messages.HistoryPage, error) {
	u, err := messages.ToUser(m.User)
	if err != nil {
		return nil, err
	}
	records, err := s.cfg.Files.Read(u)
	return &messages.HistoryPage{Records: records}, err
}

// storedSources reads a user's sources from this node's disk, for when the user's actor is unreachable. Device
// activity is not stored, so sessions count as in use.
func (s *History) storedSources(q *messages.ReadSources) (*messages.Sources, error) {
	u, err := messages.ToUser(q.User)
	if err != nil {
		return nil, err
	}
	c, err := s.cfg.LocalCopy(u)
	var r presence.Record
	for _, e := range c.Elements {
		if Wanted(q, e.Key) {
			r.Merge(e)
		}
	}
	now, rules := s.cfg.Now(), s.cfg.Policies.Of(u.Tenant).Rules
	until := now.Add(s.cfg.LeaseTime).UnixMilli()
	r.ClearErased()
	r.GraceLeases(until)
	r.GraceActivity(c.State, now, until, rules.IdleAfter)
	m := NewSources(s.cfg.Node.ID, rules, c.State, c.Version, now)
	m.Incomplete = true
	for _, e := range r.Elements() {
		m.Elements = append(m.Elements, messages.FromElement(e))
	}
	return m, err
}

// eraseLocal erases a user's history on this node and returns the keys of the user's stored watch lists.
func (s *History) eraseLocal(m *messages.EraseHistory) (*messages.HistoryErased, error) {
	u, err := messages.ToUser(m.User)
	if err != nil {
		return nil, err
	}
	if m.Until != 0 {
		s.cfg.Files.Append(history.Erasure(u, presence.Version(m.Until)))
	}
	c, err := s.cfg.LocalCopy(u)
	a := &messages.HistoryErased{}
	for _, e := range c.Elements {
		if _, ok := e.Value.(presence.Watch); ok {
			a.Lists = append(a.Lists, string(e.Key))
		}
	}
	return a, err
}

// Purge removes from this node's files the records that the users' erasure markers cover, and all that are too old or
// hidden.
func (s *History) Purge(markers map[presence.UserID]presence.Element) error {
	if !s.Enabled() {
		return nil
	}
	var erasures []history.Record
	for u, marker := range markers {
		erasures = append(erasures, history.Erasure(u, marker.Stamp.Version))
	}
	keep := s.retention()
	hidden := keep.Hides
	keep.Hides = func(u presence.UserID, r history.Record) bool {
		if marker, ok := markers[u]; ok && stateIn(r).PredatesErasure(r.ID(), marker.Stamp.Version) {
			return true
		}
		return hidden != nil && hidden(u, r)
	}
	return s.cfg.Files.Purge(erasures, keep)
}

// NewSources returns a Sources message with a user's state and the tenant's rules, but no elements yet.
func NewSources(node string, rules presence.Rules, state presence.State, v presence.Version, now time.Time) *messages.Sources {
	return &messages.Sources{
		State: messages.FromState(state), Version: uint64(v), Node: node, At: now.UnixMilli(),
		IdleAfterMs: rules.IdleAfter.Milliseconds(), AwayAfterMs: rules.AwayAfter.Milliseconds(), Unseen: rules.Unseen, OptIn: rules.OptIn,
		WithoutDevice: rules.WithoutDevice,
	}
}

// Wanted reports whether the element with key k belongs in the answer to q. Watch lists do not, nor do
// blocks of anyone but the viewer in question.
func Wanted(q *messages.ReadSources, k presence.Key) bool {
	switch k.Kind() {
	case presence.KindWatch, presence.KindBlock, presence.KindFavourite:
		return string(k) == q.Block
	}
	return true
}
