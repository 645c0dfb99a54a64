package directories

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/internal/directory"
	"rollcall/messages"
	"rollcall/panics"
	"rollcall/persistence"
	"rollcall/presence"
)

// MaxTenants is the largest number of tenants that can have a directory.
const MaxTenants = 10_000

// Node is the part of *cluster.Node that this package uses.
type Node interface {
	Table() *topology.Table
	AskNode(id string, msg proto.Message, timeout time.Duration, done func(any, error))
}

// Config configures a Service. Only DefaultOn and MinCopies are optional.
type Config struct {
	Self      string // this node's member ID
	Node      Node
	Store     *persistence.Store
	DefaultOn bool // a directory is on until it is turned off, as in development mode
	MinCopies int  // changes are refused while fewer nodes than this can store them
	Now       func() time.Time
	Log       *slog.Logger
	Panics    *panics.Log
}

// Service is this node's copy of all directories. Its methods are safe for concurrent use.
type Service struct {
	cfg     Config
	grace   time.Duration // the wait for slow members after a change; minGrace, except in tests
	tenants atomic.Pointer[map[presence.TenantID]*tenant]
	ready   atomic.Bool
	wake    chan struct{}
	slots   chan struct{} // a semaphore that limits the concurrent requests of other members

	ctx  context.Context // ends with Close
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu        sync.Mutex // guards listeners, and serializes changes of tenants and additions to wg
	listeners []func(directory.Event)
}

// Open reads all directories from the store. Call Register before the node joins others, and Start afterwards.
func Open(c Config) (*Service, error) {
	s := &Service{cfg: c, grace: minGrace, wake: make(chan struct{}, 1), slots: make(chan struct{}, maxRequests)}
	tenants, err := s.load()
	if err != nil {
		return nil, fmt.Errorf("read the directories: %w", err)
	}
	s.tenants.Store(&tenants)
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s, nil
}

// Close ends the background work and waits for it.
func (s *Service) Close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.wg.Wait()
}

// spawn runs f in a goroutine that Close waits for. It reports false after Close.
func (s *Service) spawn(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return false
	}
	s.wg.Go(func() {
		defer s.cfg.Panics.One("replicating the directory")
		f()
	})
	return true
}

// off is the directory of every tenant that has never had one.
var off = directory.New(presence.TenantID{}, false)

// Of returns a tenant's current directory, which is empty if it is off. s may be nil.
func (s *Service) Of(id presence.TenantID) *directory.Snapshot {
	if s == nil {
		return off
	}
	if t := s.find(id); t != nil {
		return t.visible.Load()
	}
	if s.cfg.DefaultOn {
		return directory.New(id, true)
	}
	return off
}

// Tenants returns the tenants whose directory is on and has been written to, in ascending order.
func (s *Service) Tenants() (ids []presence.TenantID) {
	for id, t := range *s.tenants.Load() {
		if t.root.Load() != 0 && t.visible.Load().Enabled() {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b presence.TenantID) int { return slices.Compare(a[:], b[:]) })
	return ids
}

// OnChange registers f to be called for every later change, made at any node. The calls for one tenant are in order,
// and each comes once the change is visible through the method Of. f must not block or write to the directory.
func (s *Service) OnChange(f func(directory.Event)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners = append(s.listeners, f)
}

func (s *Service) notify(before, after *directory.Snapshot, records []directory.Record) {
	s.mu.Lock()
	listeners := s.listeners
	s.mu.Unlock()
	if len(listeners) == 0 {
		return
	}
	event := directory.Compare(before, after, records)
	for _, f := range listeners {
		func() {
			defer s.cfg.Panics.One("a listener of the directory")
			f(event)
		}()
	}
}

// Photo reads a person's photo from the disk. The error is directory.ErrNotFound if there is none.
func (s *Service) Photo(u presence.UserID) (data []byte, contentType string, err error) {
	if p, _ := s.Of(u.Tenant).Person(u); p.Photo == "" {
		return nil, "", directory.ErrNotFound
	}
	if data, err = s.readPhoto(u.Tenant, u.MRI); err != nil {
		return nil, "", err
	}
	if contentType, err = directory.PhotoType(data); err != nil { // the photo has just been removed, or is damaged
		return nil, "", directory.ErrNotFound
	}
	return data, contentType, nil
}

func (s *Service) readPhoto(id presence.TenantID, mri string) ([]byte, error) {
	r := directory.PhotoRecord(mri)
	row, err := s.cfg.Store.Row(rowKey(id, &r))
	return row.GetAttachment(), persistence.ClientError(err)
}

func (s *Service) find(id presence.TenantID) *tenant { return (*s.tenants.Load())[id] }

// obtain returns a tenant's state, which it creates if needed.
func (s *Service) obtain(id presence.TenantID) *tenant {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.find(id)
	if t == nil {
		t = newTenant(directory.New(id, s.cfg.DefaultOn))
		next := maps.Clone(*s.tenants.Load())
		next[id] = t
		s.tenants.Store(&next)
	}
	return t
}

// members returns the IDs of the other members that keep directories, and of those that are too old for it.
func (s *Service) members() (current, older []string) {
	for _, m := range s.cfg.Node.Table().Members {
		switch {
		case m.ID == s.cfg.Self:
		case m.Protocol >= cluster.DirectoryProtocol:
			current = append(current, m.ID)
		default:
			older = append(older, m.ID)
		}
	}
	return current, older
}

// ClientError converts an error of package directory into the error that clients see. It returns others unchanged.
func ClientError(err error) error {
	for _, t := range []struct {
		kind error
		wire *messages.Error
	}{
		{directory.ErrInvalid, messages.ErrBadRequest},
		{directory.ErrConflict, messages.ErrBadRequest},
		{directory.ErrLimit, messages.ErrBadRequest},
		{directory.ErrCursor, messages.ErrBadRequest},
		{directory.ErrNotFound, messages.ErrNotSubscribed}, // this error has the code not_found, despite its name
		{directory.ErrOff, messages.ErrForbidden},
	} {
		if errors.Is(err, t.kind) {
			return t.wire.With(err.Error())
		}
	}
	return err
}
