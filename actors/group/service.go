// Package group serves watches of the directory's groups to the clients of one gateway.
//
// One goroutine takes the members of the watched groups from the directory, has the gateway's endpoint.Observer register
// with each of them once, and counts them in a groupcount.Tally. At every tick it lets all CPUs send each viewer what has
// changed in that viewer's views, in one write.
//
// A watch belongs to one connection and is not stored. A frame is sent only if the viewer's view has changed, and its
// time depends only on the ticks and on that connection's earlier views. So neither the content nor the timing of frames
// reveals a member who hides from the viewer. A slow connection gets fewer frames, and ends up with the newest view.
package group

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/actors/endpoint"
	"rollcall/actors/env"
	"rollcall/actors/groupcount"
	"rollcall/actors/room"
	"rollcall/directory"
	"rollcall/internal/condition"
	"rollcall/internal/wheel"
	"rollcall/presence"
)

// Tick is the interval at which watches are brought up to date. Other times are counted in ticks.
const Tick = 100 * time.Millisecond

const (
	// lingerTicks is how long a group stays counted after its last watch, for a client that reconnects.
	lingerTicks = 300
	// reloadRate is the number of a tenant's memberships that may be read from the directory per tick. It bounds the
	// cost of a directory that changes all the time.
	reloadRate = 100_000
)

// Limits bound the memory of a gateway's group watches.
type Limits struct {
	People      int   // the maximum number of distinct members of the watched groups
	Memberships int   // the maximum sum of the sizes of the watched groups
	Rows        int64 // the maximum number of members in the windows of all watches; see Request.cost
	Rooms       int   // the maximum memory of rooms, in bytes
}

// LimitsFor returns the limits for a process with so many bytes of memory. Rooms get a third of it, and the other limits
// stand for about a tenth each.
// The largest directory allowed always fits, and so do the windows of some thousand pages.
func LimitsFor(memory int64) Limits {
	return Limits{
		People:      max(2*directory.MaxPeople, int(memory/4096)),
		Memberships: max(3_000_000, int(memory/256)),
		Rows:        max(1_000_000, memory/320),
		Rooms:       int(max(128<<20, memory/3)),
	}
}

// Config lists the dependencies of a Service.
type Config struct {
	Env      *env.Env
	Observer *endpoint.Observer
	History  *room.History
	Limits   func() Limits // returns the current limits
}

// Service serves the group watches of one gateway.
type Service struct {
	env       *env.Env
	observer  *endpoint.Observer
	rooms     *room.Service
	limits    func() Limits
	rows      atomic.Int64 // the sum of the costs of all requests
	wake      chan struct{}
	inquiries chan func() // each is called by the goroutine
	stop      context.CancelFunc
	running   sync.WaitGroup

	people, memberships atomic.Int64 // the size of tally, for other goroutines
	refused             condition.Recent[bool]

	mu        sync.Mutex
	scheduled map[*Viewer]struct{} // viewers whose requests have changed

	// These fields are used only by the goroutine.
	tally   groupcount.Tally
	tenants map[presence.TenantID]*tenant
	tick    int64
	viewers []*Viewer // those that have watches
}

// tenant holds the watched groups of one tenant.
type tenant struct {
	directory  *directory.Snapshot // the snapshot from which the groups' members were read
	edition    int                 // counts how often the directory field has been replaced
	revision   uint64              // counts the ticks at which the revision of some group had changed
	nextReload int64               // the first tick at which the members may be read again
	groups     map[string]*group
}

// group is a watched group.
type group struct {
	groupcount.Group
	id        string
	tenant    *tenant
	watches   map[*watch]struct{}
	noted     uint64 // the revision at the last tick
	grownAt   int64  // the tick at which the group last began to wait for the states of new members
	unwatched int64  // the tick at which a watch last ended
}

// Start starts a Service. Call Close to stop it.
func Start(c Config) *Service {
	ctx, stop := context.WithCancel(context.Background())
	s := &Service{
		env: c.Env, observer: c.Observer, limits: c.Limits, wake: make(chan struct{}, 1), inquiries: make(chan func()), stop: stop,
		tenants: map[presence.TenantID]*tenant{},
	}
	s.rooms = room.NewService(c.Env, c.History, roomPeople{s}, func() int { return c.Limits().Rooms })
	s.running.Go(func() {
		defer s.env.Panics.All("the watches of groups")
		s.run(ctx)
	})
	s.running.Go(func() {
		defer s.env.Panics.All("the rooms")
		s.rooms.Run(ctx)
	})
	return s
}

// Directory returns a tenant's current directory. It must not block.
type Directory func(presence.TenantID) *directory.Snapshot

// Close stops the Service and waits for its goroutines.
func (s *Service) Close() {
	s.stop()
	s.running.Wait()
}

func (s *Service) schedule(v *Viewer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.scheduled == nil {
		s.scheduled = map[*Viewer]struct{}{}
	}
	s.scheduled[v] = struct{}{}
	select {
	case s.wake <- struct{}{}:
	default: // a signal is already pending
	}
}

// run is the Service's goroutine. Its ticker runs only while there are groups to count, or members of rooms.
func (s *Service) run(ctx context.Context) {
	var ticks <-chan time.Time
	members := s.rooms.States()
	for {
		select {
		case <-s.wake:
			s.takeRequests()
		case <-s.observer.Wake():
			s.poll()
		case <-members.Wake():
			members.Work()
			s.observer.SetPrompt(!members.Idle())
			s.poll()
		case answer := <-s.inquiries:
			answer()
		case <-ticks:
			ticks = nil
			s.onTick()
		case <-ctx.Done():
			return
		}
		if len(s.tenants) == 0 && members.Idle() {
			ticks = nil
		} else if ticks == nil {
			ticks = wheel.Tick(Tick)
		}
	}
}

func (s *Service) poll() {
	s.observer.Remove(s.tally.Sweep())
	s.observer.Poll(time.Now(), func(u presence.UserID, state *presence.State, blocked []uint64) {
		s.tally.Set(u, state, blocked)
		s.rooms.States().Changed(u)
	})
}

func (s *Service) onTick() {
	s.tick++
	for id, t := range s.tenants {
		s.reload(t, s.env.Directory(id))
		for _, g := range t.groups {
			if len(g.watches) == 0 && s.tick-g.unwatched > lingerTicks {
				s.drop(g, nil)
			}
		}
		if len(t.groups) == 0 {
			delete(s.tenants, id)
		}
	}
	s.poll()
	for _, t := range s.tenants {
		for _, g := range t.groups {
			if g.noted != g.Revision() {
				g.noted = g.Revision()
				t.revision++
			}
		}
	}
	s.updateAll(s.viewers)
	people, memberships := s.tally.Size()
	s.people.Store(int64(people))
	s.memberships.Store(int64(memberships))
}

// takeRequests makes the watches of the scheduled viewers match their requests.
func (s *Service) takeRequests() {
	s.mu.Lock()
	viewers := s.scheduled
	s.scheduled = nil
	s.mu.Unlock()
	var started []*Viewer
	for v := range viewers {
		requests, refresh := v.requests()
		for _, w := range slices.Clone(v.watches) {
			if requests[w.request.Name] == w.request {
				delete(requests, w.request.Name)
			} else {
				s.end(w)
			}
		}
		for _, r := range requests {
			s.begin(v, r)
		}
		if len(requests) > 0 || refresh {
			started = append(started, v)
		}
	}
	s.poll()
	s.updateAll(slices.DeleteFunc(started, func(v *Viewer) bool { return len(v.watches) == 0 }))
}

// begin starts a watch. If the group cannot be opened, it sends the client the error.
func (s *Service) begin(v *Viewer, r *Request) {
	w := &watch{viewer: v, request: r}
	g, err := s.open(v.id.Tenant, r.Group)
	if err != nil {
		w.fail(err)
		return
	}
	if len(v.watches) == 0 {
		v.tenant, v.place, v.progress, s.viewers = g.tenant, len(s.viewers), progress{}, append(s.viewers, v)
	}
	w.group, g.watches[w] = g, struct{}{}
	v.watches, v.unsettled = append(v.watches, w), true
}

func (s *Service) end(w *watch) {
	v := w.viewer
	delete(w.group.watches, w)
	w.group.unwatched = s.tick
	if v.watches = slices.DeleteFunc(v.watches, func(x *watch) bool { return x == w }); len(v.watches) > 0 {
		return
	}
	last := len(s.viewers) - 1
	s.viewers[last].place, s.viewers[v.place] = v.place, s.viewers[last]
	s.viewers, v.tenant = slices.Delete(s.viewers, last, last+1), nil
}

// open returns a group, and starts to count it if necessary.
func (s *Service) open(tenantID presence.TenantID, id string) (*group, error) {
	t := s.tenants[tenantID]
	if t == nil {
		t = &tenant{groups: map[string]*group{}}
		s.tenants[tenantID] = t
	}
	if g := t.groups[id]; g != nil {
		return g, nil
	}
	s.reload(t, s.env.Directory(tenantID))
	if _, err := findGroup(t.directory, id); err != nil { // the group may be newer than the last reload
		t.nextReload = 0
		s.reload(t, s.env.Directory(tenantID))
	}
	g := &group{id: id, tenant: t, watches: map[*watch]struct{}{}}
	if err := s.load(g); err != nil {
		return nil, err
	}
	t.groups[id] = g
	return g, nil
}

// reload reads the members of a tenant's groups again if its directory has changed.
func (s *Service) reload(t *tenant, d *directory.Snapshot) {
	if d == t.directory || s.tick < t.nextReload {
		return
	}
	t.directory, t.edition = d, t.edition+1
	memberships := 0
	for _, g := range t.groups {
		if err := s.load(g); err != nil {
			s.drop(g, err)
		}
		memberships += g.Len()
	}
	t.nextReload = s.tick + int64(memberships/reloadRate)
}

// load reads a group's members from its tenant's directory.
func (s *Service) load(g *group) error {
	members, err := membersOf(g.tenant.directory, g.id)
	if err != nil {
		return err
	}
	if !s.fits(g, members) {
		if s.dropUnwatched(g); !s.fits(g, members) {
			s.refused.Set(true)
			return errFull
		}
	}
	if g.Pending() == 0 {
		g.grownAt = s.tick
	}
	s.observer.Add(s.tally.SetMembers(&g.Group, members))
	return nil
}

func membersOf(d *directory.Snapshot, id string) ([]presence.UserID, error) {
	if _, err := findGroup(d, id); err != nil {
		return nil, err
	}
	if id == Everybody {
		return slices.Collect(d.Everybody()), nil
	}
	return slices.Collect(d.Members(id)), nil
}

// fits reports whether the limits allow g to have these members.
func (s *Service) fits(g *group, members []presence.UserID) bool {
	people, memberships := s.tally.Size()
	if memberships-g.Len()+len(members) > s.limits().Memberships {
		return false
	}
	return people+len(members) <= s.limits().People || people+s.tally.Strangers(members) <= s.limits().People
}

// dropUnwatched frees memory by dropping every group that has no watch, except keep.
func (s *Service) dropUnwatched(keep *group) {
	for _, t := range s.tenants {
		for _, g := range t.groups {
			if len(g.watches) == 0 && g != keep {
				s.drop(g, nil)
			}
		}
	}
	s.observer.Remove(s.tally.Sweep())
}

// drop stops counting a group, and ends its watches with err.
func (s *Service) drop(g *group, err error) {
	for w := range g.watches {
		s.end(w)
		w.fail(err)
	}
	s.tally.SetMembers(&g.Group, nil)
	delete(g.tenant.groups, g.id)
}
