package group

import (
	"cmp"
	"fmt"
	"maps"
	"sync"
	"time"

	"rollcall/actors/groupcount"
	"rollcall/directory"
	"rollcall/messages"
	"rollcall/presence"
)

// Everybody is the ID of the group of all active people in a tenant's directory.
const Everybody = "*"

// The limits of one connection.
const (
	MaxWatches = 128
	MaxWindow  = 200   // the maximum number of members that one watch shows
	MaxShown   = 2_000 // the maximum number of members that all watches show together
	MaxName    = 64    // the maximum length of a watch's name, in bytes
)

// Request starts a watch, or replaces the watch of the same name.
type Request struct {
	Name   string
	Group  string // a group's ID, or Everybody
	Window groupcount.Window
}

// Frame is one update of a watch.
type Frame struct {
	Name string
	Err  error // if not nil, the watch has ended and the fields below are not set

	groupcount.Summary
	Complete bool // this is the first frame since the watch was started or replaced
	Offset   int
	Order    []string // the MRIs in the window; nil if they have not changed
	Members  [][]byte // the new and changed members, encoded by Conn.EncodeMember
}

// Conn is a client's connection. The Service makes one call at a time, which must not block. If the connection also has a
// method Flush(), SendGroup may buffer its frames until that is called. If it has Attention() (quiet, due bool), changes of
// state wait while quiet is true, and are sent regardless of the pace once due has been.
type Conn interface {
	// Ready reports whether the connection has room for a frame with MaxFrameBytes of members.
	Ready() bool
	// SeesNobody reports whether the presence of all other users is hidden from the viewer.
	SeesNobody() bool
	// EncodeMember returns a member in the connection's encoding.
	EncodeMember(p *messages.PersonJSON, s *presence.State) []byte
	// SendGroup writes a frame.
	SendGroup(f *Frame)
}

// Viewer holds the watches of one connection. Its methods are safe for concurrent use.
type Viewer struct {
	service *Service
	id      presence.UserID
	conn    Conn

	mu      sync.Mutex
	wanted  map[string]*Request // by name
	refresh bool                // Refresh has been called since the Service last looked

	// These fields are used only by the Service.
	watches []*watch
	tenant  *tenant // of the watches
	place   int     // the index in Service.viewers, while there are watches
	progress
}

// NewViewer returns a Viewer without watches. Call Close when the connection has ended.
func (s *Service) NewViewer(id presence.UserID, c Conn) *Viewer {
	return &Viewer{service: s, id: id, conn: c, wanted: map[string]*Request{}}
}

var (
	errNoGroup = &messages.Error{Code: "not_found", Text: "group: the directory has no group with this id"}
	errOff     = errNoGroup.With("this tenant has no directory: the operator turns it on with `rollcall directory on`, or the backend that signs its tokens creates a group")
	errFull    = messages.ErrOverloaded.With("this node watches as many group members as it can").After(10 * time.Second)
)

// Watch checks a request and schedules it. An error leaves an earlier watch of the same name as it is. The first frame
// may be sent before Watch returns.
func (v *Viewer) Watch(r Request) error {
	s := v.service
	if err := s.resolve(v.id.Tenant, &r); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := v.admit(&r); err != nil {
		return err
	}
	v.wanted[r.Name] = &r
	s.schedule(v)
	return nil
}

// Check returns the error that a new Viewer would return for one of the requests, except that the gateway is full.
func (s *Service) Check(t presence.TenantID, all []Request) error {
	wanted := map[string]*Request{}
	for _, r := range all {
		if err := cmp.Or(s.resolve(t, &r), r.fitsBeside(wanted)); err != nil {
			return err
		}
		wanted[r.Name] = &r
	}
	return nil
}

// resolve checks a request by itself, and spells its group as the directory does.
func (s *Service) resolve(t presence.TenantID, r *Request) (err error) {
	if err := r.check(); err != nil {
		return err
	}
	r.Group, err = findGroup(s.env.Directory(t), r.Group)
	return err
}

func (r *Request) check() error {
	switch {
	case r.Name == "" || len(r.Name) > MaxName:
		return messages.ErrBadRequest.With(fmt.Sprintf("watch: give the watch a name of 1 to %d bytes", MaxName))
	case r.Group == "":
		return messages.ErrBadRequest.With(`group: name a group by its id, or everybody by "*"`)
	case r.Window.Size < 0 || r.Window.Size > MaxWindow:
		return messages.ErrBadRequest.With(fmt.Sprintf("size: a window has 0 to %d members", MaxWindow))
	case r.Window.Offset < 0 || r.Window.Offset > directory.MaxPeople:
		return messages.ErrBadRequest.With(fmt.Sprintf("offset: must be 0 to %d", directory.MaxPeople))
	}
	return nil
}

// findGroup returns a group's ID as the directory spells it.
func findGroup(d *directory.Snapshot, id string) (string, error) {
	switch g, ok := d.Group(id); {
	case !d.Enabled():
		return "", errOff
	case ok:
		return g.ID, nil
	case id == Everybody:
		return id, nil
	}
	return "", errNoGroup
}

// cost returns a request's share of Limits.Rows. The watch itself takes about as much memory as eight rows.
func (r *Request) cost() int64 {
	if r == nil {
		return 0
	}
	return int64(r.Window.Size) + 8
}

// fitsBeside checks the limits of a connection that has the given watches.
func (r *Request) fitsBeside(wanted map[string]*Request) error {
	old, shown := wanted[r.Name], r.Window.Size
	for _, other := range wanted {
		if other != old {
			shown += other.Window.Size
		}
	}
	if old == nil && len(wanted) == MaxWatches {
		return messages.ErrWatchLimit.With(fmt.Sprintf("a connection can have %d watches of groups, end one first", MaxWatches))
	}
	if shown > MaxShown {
		return messages.ErrWatchLimit.With(fmt.Sprintf("size: the windows of a connection can have %d members together", MaxShown))
	}
	return nil
}

// admit counts a request against the limits of the connection and of the gateway. v.mu must be held.
func (v *Viewer) admit(r *Request) error {
	if err := r.fitsBeside(v.wanted); err != nil {
		return err
	}
	if more := r.cost() - v.wanted[r.Name].cost(); v.service.rows.Add(more) > v.service.limits().Rows && more > 0 {
		v.service.rows.Add(-more)
		v.service.refused.Set(true)
		return errFull
	}
	return nil
}

// Refresh has the viewer updated now, without waiting for the next tick.
func (v *Viewer) Refresh() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.refresh = true
	v.service.schedule(v)
}

// Unwatch ends a watch. An unknown name is ignored.
func (v *Viewer) Unwatch(name string) {
	v.forget(func(r *Request) bool { return r.Name == name })
}

// Restrict ends the watches of the groups for which allowed returns false, and returns their names.
func (v *Viewer) Restrict(allowed func(group string) bool) (ended []string) {
	v.forget(func(r *Request) bool {
		if allowed(r.Group) {
			return false
		}
		ended = append(ended, r.Name)
		return true
	})
	return ended
}

// Close ends all watches.
func (v *Viewer) Close() {
	v.forget(func(*Request) bool { return true })
}

func (v *Viewer) forget(match func(*Request) bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for name, r := range v.wanted {
		if match(r) {
			delete(v.wanted, name)
			v.service.rows.Add(-r.cost())
			v.service.schedule(v)
		}
	}
}

func (v *Viewer) requests() (wanted map[string]*Request, refresh bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	refresh = v.refresh
	v.refresh = false
	return maps.Clone(v.wanted), refresh
}
