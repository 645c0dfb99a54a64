package client

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// Everybody is the group of all people in the tenant's directory.
const Everybody = "*"

// Window selects the members that a [GroupWatch] shows. The members that pass both filters are sorted by name, and up
// to Size of them are shown, starting at Offset. The zero value asks for counts only.
type Window struct {
	Offset       int
	Size         int                     // at most 200
	Availability []presence.Availability // only members with one of these availabilities; empty means any
	Location     []presence.LocationType // only members at one of these locations; empty means any
	OrOnLeave    bool                    // members who are out of office or have time off pass the filter Availability
	OnLeave      *bool                   // if not nil, only those members, or only the others
}

// GroupView is a group as the token's user may see it. Its maps and slices are never modified.
type GroupView struct {
	Total     int
	Counts    map[presence.Availability]int // the number of members by availability, ignoring the filters
	Locations map[presence.LocationType]int // the same by location; a member without one counts as LocationUnspecified
	OnLeave   map[presence.Availability]int // those of Counts who are out of office or have time off
	Matching  int                           // the number of members that pass the filters
	Offset    int                           // the position of Members[0] among the matching members
	Members   []Member
	Pending   int   // members whose state has not arrived yet; they count as PresenceUnknown
	Err       error // why the node has interrupted the watch; the other fields are then zero
}

// Member is a member of a watched group. The Version of its Presence is always 0.
type Member struct {
	Person   messages.PersonJSON
	Presence Presence
}

// GroupWatch is a watch of a group. It continues after a reconnect, and is safe for concurrent use.
type GroupWatch struct {
	c     *Client
	views chan GroupView

	// These fields are guarded by c.mu.
	request  *messages.WatchGroup // the last request that the node has accepted; never modified
	accepted bool                 // false until the first answer
	view     GroupView
}

// WatchGroup watches a group of the directory, given by its id or as [Everybody]. It is one watch, however large the
// group is, and does not count against the limit of watched users. A client can have 128 such watches, with 2,000
// members in their windows.
//
// WatchGroup returns when the node has accepted the watch. The error has the code "not_found" if there is no such
// group.
func (c *Client) WatchGroup(ctx context.Context, group string, window Window) (*GroupWatch, error) {
	w := &GroupWatch{c: c, views: make(chan GroupView, 1)}
	c.mu.Lock()
	c.lastGroup++
	w.request = window.request(strconv.FormatUint(c.lastGroup, 10), group)
	if c.groups == nil {
		c.groups = map[string]*GroupWatch{}
	}
	c.groups[w.request.Watch] = w
	c.mu.Unlock()
	if err := w.Show(ctx, window); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

func (w *Window) request(name, group string) *messages.WatchGroup {
	return &messages.WatchGroup{
		Watch: name, Group: group, Offset: saturated(w.Offset), Size: saturated(w.Size),
		Availabilities: namesOf(w.Availability), Locations: namesOf(w.Location), OrOnLeave: w.OrOnLeave, OnLeave: w.OnLeave,
	}
}

// saturated converts n to uint32. A negative or huge n becomes a value so large that the node refuses it.
func saturated(n int) uint32 { return uint32(min(uint(n), 1<<31-1)) }

func namesOf[T fmt.Stringer](values []T) (names []string) {
	for _, v := range values {
		names = append(names, v.String())
	}
	return names
}

// Views returns a channel that delivers the group's views. An unread view is replaced by a newer one. While the client
// is not connected there are none. The channel is closed when the watch or the client ends. If the node ends the watch
// for good, for example because the group was deleted, the last view has the reason in Err.
func (w *GroupWatch) Views() <-chan GroupView { return w.views }

// Show replaces the window and its filters, and waits for the node's answer. If the node refuses, the earlier window
// stays.
func (w *GroupWatch) Show(ctx context.Context, window Window) error {
	c := w.c
	c.mu.Lock()
	r, err := window.request(w.request.Watch, w.request.Group), ErrClosed
	k := &call{frame: watchGroupFrame(r)}
	if c.groups[r.Watch] == w {
		err = c.add(k)
	}
	c.mu.Unlock()
	if err == nil {
		var a answer
		if a, err = c.await(ctx, k); err != nil {
			c.abandon(k)
		} else {
			err = a.err
		}
	}
	if err != nil {
		return fmt.Errorf("watch group %s: %w", r.Group, err)
	}
	return nil
}

// Close ends the watch. It does not wait for the node.
func (w *GroupWatch) Close() {
	c := w.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.groups[w.request.Watch] != w {
		return
	}
	w.end()
	if c.state.Status == Connected {
		end := &messages.ClientFrame_UnwatchGroup{UnwatchGroup: &messages.UnwatchGroup{Watch: w.request.Watch}}
		_ = c.add(&call{link: true, frame: &messages.ClientFrame{Frame: end}}) // cannot fail while connected
	}
}

// end forgets the watch and fails its unanswered requests, which would otherwise start it again. c.mu must be held.
func (w *GroupWatch) end() {
	delete(w.c.groups, w.request.Watch)
	close(w.views)
	w.dropCalls(func(*call) bool { return true })
}

func (w *GroupWatch) dropCalls(which func(*call) bool) {
	w.c.queue.calls = slices.DeleteFunc(w.c.queue.calls, func(k *call) bool {
		drop := k.frame.GetWatchGroup().GetWatch() == w.request.Watch && which(k)
		if drop {
			k.done <- answer{err: ErrClosed}
		}
		return drop
	})
}

func watchGroupFrame(r *messages.WatchGroup) *messages.ClientFrame {
	return &messages.ClientFrame{Frame: &messages.ClientFrame_WatchGroup{WatchGroup: r}}
}

// repeatGroups sends the watches of groups on a new connection. c.mu must be held.
func (c *Client) repeatGroups() {
	for _, w := range c.groups {
		w.repeat(time.Time{})
	}
}

func (w *GroupWatch) repeat(after time.Time) {
	if w.accepted {
		_ = w.c.add(&call{link: true, after: after, frame: watchGroupFrame(w.request)}) // fails only if the client has ended
	}
}

// settleGroup handles the answer to a request for a group. c.mu must be held.
func (c *Client) settleGroup(k *call, err error) {
	r := k.frame.GetWatchGroup()
	switch w := c.groups[r.Watch]; {
	case w == nil:
	case err == nil:
		w.request, w.accepted = r, true
		w.dropCalls(func(x *call) bool { return x.link && !x.sent }) // postponed repetitions have an older window
	case k.link:
		w.deliver(GroupView{Err: err})
		w.end()
	}
}

// receiveGroup applies a frame to its watch. c.mu must be held.
func (c *Client) receiveGroup(m *messages.GroupView, now time.Time) {
	w := c.groups[m.Watch]
	if w == nil {
		return
	}
	if m.Error == nil {
		w.deliver(w.view.with(m, now))
		return
	}
	err := failure(m.Error)
	if w.deliver(GroupView{Err: err}); err.RetryAfter > 0 {
		w.repeat(now.Add(err.RetryAfter))
	} else {
		w.end()
	}
}

func (w *GroupWatch) deliver(v GroupView) {
	select {
	case <-w.views:
	default: // there is no unread view to discard
	}
	w.view = v
	w.views <- v
}

// with returns the view that results from applying a frame to v.
func (v *GroupView) with(m *messages.GroupView, now time.Time) GroupView {
	next := GroupView{
		Total: int(m.Total), Matching: int(m.Matching), Offset: int(m.Offset), Pending: int(m.Pending),
		Counts: parseCounts(m.Counts, presence.ParseAvailability), Locations: parseCounts(m.Locations, presence.ParseLocationType),
		OnLeave: parseCounts(m.OnLeave, presence.ParseAvailability),
	}
	order, known := m.Order.GetUsers(), map[string]Member{}
	for _, x := range v.Members {
		if known[x.Presence.User] = x; m.Order == nil {
			order = append(order, x.Presence.User)
		}
	}
	for _, x := range m.Members {
		if x.Presence != nil {
			known[x.Presence.User] = Member{x.Person(), shown(x.Presence, now)}
		}
	}
	for _, user := range order {
		next.Members = append(next.Members, known[user])
	}
	return next
}

// parseCounts converts counts by name to counts by value. Names that only a newer node knows count under the zero
// value.
func parseCounts[T comparable](named map[string]uint32, parse func(string) (T, error)) map[T]int {
	counts := make(map[T]int, len(named))
	for name, n := range named {
		value, _ := parse(name)
		counts[value] += int(n)
	}
	return counts
}

// jsonWatchGroup has the fields of the frames watchGroup and unwatchGroup.
type jsonWatchGroup struct {
	Watch          string   `json:"watch"`
	Group          string   `json:"group,omitempty"`
	Offset         uint32   `json:"offset,omitempty"`
	Size           uint32   `json:"size,omitempty"`
	Availabilities []string `json:"availabilities,omitempty"`
	Locations      []string `json:"locations,omitempty"`
	OrOnLeave      bool     `json:"orOnLeave,omitempty"`
	OnLeave        *bool    `json:"onLeave,omitempty"`
}

// jsonGroup has the fields of the frame group.
type jsonGroup struct {
	Watch                            string
	Error                            *jsonError
	Total, Matching, Offset, Pending uint32
	Counts, Locations, OnLeave       map[string]uint32
	Order                            []string
	Members                          []messages.GroupMemberJSON
}

func (j *jsonGroup) view() (*messages.GroupView, error) {
	m := &messages.GroupView{
		Watch: j.Watch, Total: j.Total, Matching: j.Matching, Offset: j.Offset, Pending: j.Pending, Counts: j.Counts, Locations: j.Locations,
		OnLeave: j.OnLeave,
	}
	if e := j.Error; e != nil {
		m.Error = &messages.Failure{Code: e.Code, Text: e.Message, RetryAfterMs: e.RetryAfterMs}
	}
	if j.Order != nil {
		m.Order = &messages.GroupOrder{Users: j.Order}
	}
	for i := range j.Members {
		it, err := itemOf(&j.Members[i].Presence)
		if err != nil {
			return nil, err
		}
		m.Members = append(m.Members, messages.ProtoMember(&j.Members[i].Person, it))
	}
	return m, nil
}
