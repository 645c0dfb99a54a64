package run

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"rollcall/actors/groupcount"
	"rollcall/load/measure"
	"rollcall/messages"
	"rollcall/presence"
)

// A browser test compares this file with the real page, in a window of 1440 × 900.
//
//go:embed firstview.json
var firstViewJSON []byte

// pageWindow is the part of a group that a watch shows. It begins at the first member.
type pageWindow struct {
	Size           uint32
	Availabilities []string
}

// firstView lists what a page watches besides the counts of its user's team.
var firstView = func() (v struct {
	OtherTeams int // it counts the first teams by name
	Everybody  []pageWindow
},
) {
	if err := json.Unmarshal(firstViewJSON, &v); err != nil {
		panic(err)
	}
	return v
}()

// shownState is what a window shows of a member.
type shownState = measure.State

// Page is one open page. It is not safe for concurrent use.
type Page struct {
	company *Company
	watches []watch // the index is the watch's name
}

// subject is what a watch asks for. window is nil if it only counts.
type subject struct {
	group  *group
	window *pageWindow
}

type watch struct {
	subject
	loaded bool // the first frame has arrived
	pageView
}

type pageView struct {
	summary groupcount.Summary
	rows    []pageRow
}

type pageRow struct {
	user   int32
	state  shownState
	device string // it may be all that a frame changes
}

// Open returns the page of a user.
func (c *Company) Open(user int32) *Page {
	own, p := c.teamOf[user], &Page{company: c}
	for i := range firstView.Everybody {
		p.watches = append(p.watches, watch{subject: subject{own.tenant.everybody, &firstView.Everybody[i]}})
	}
	p.watches = append(p.watches, watch{subject: subject{group: own}})
	for _, team := range own.tenant.teams[:min(firstView.OtherTeams, len(own.tenant.teams))] {
		if team != own {
			p.watches = append(p.watches, watch{subject: subject{group: team}})
		}
	}
	return p
}

// Restart forgets all views, and returns the requests for a new connection.
func (p *Page) Restart() (requests []*messages.WatchGroup) {
	for i := range p.watches {
		w := &p.watches[i]
		*w = watch{subject: w.subject}
		r := &messages.WatchGroup{Watch: strconv.Itoa(i), Group: w.group.id}
		if w.window != nil {
			r.Size, r.Availabilities = w.window.Size, w.window.Availabilities
		}
		requests = append(requests, r)
	}
	return requests
}

// Loaded reports whether every watch has had its first frame.
func (p *Page) Loaded() bool {
	return !slices.ContainsFunc(p.watches, func(w watch) bool { return !w.loaded })
}

// Apply applies a frame, and calls changed for each member that has stayed in the window and has another state. It returns
// an error for a frame that a correct node would not send.
func (p *Page) Apply(f *messages.GroupView, changed func(user int32, s shownState)) error {
	i, err := strconv.Atoi(f.Watch)
	if err != nil || i < 0 || i >= len(p.watches) {
		return fmt.Errorf("a frame of the unknown watch %q", f.Watch)
	}
	w := &p.watches[i]
	if f.Complete == w.loaded {
		return errors.New("exactly the first frame of a watch must be complete")
	}
	next := pageView{rows: slices.Clone(w.rows)}
	if next.summary, err = summaryOf(f); err != nil {
		return err
	}
	if err := p.arrange(&next, f, changed); err != nil {
		return err
	}
	if w.loaded && next.equal(&w.pageView) {
		return errors.New("a frame changes nothing")
	}
	w.loaded, w.pageView = true, next
	return nil
}

func (v *pageView) equal(o *pageView) bool {
	return v.summary == o.summary && slices.Equal(v.rows, o.rows)
}

func summaryOf(f *messages.GroupView) (groupcount.Summary, error) {
	s := groupcount.Summary{Total: int(f.Total), Matching: int(f.Matching), Pending: int(f.Pending)}
	var byState, byPlace uint32
	for a := range s.Availability {
		n := f.Counts[presence.Availability(a).String()]
		s.Availability[a], byState = int32(n), byState+n
	}
	for l := range s.Location {
		n := f.Locations[presence.LocationType(l).String()]
		s.Location[l], byPlace = int32(n), byPlace+n
	}
	if byState != f.Total || byPlace != f.Total {
		return s, fmt.Errorf("a group of %d has %d members by state and %d by place", f.Total, byState, byPlace)
	}
	return s, nil
}

// arrange gives v the members and the order of a frame.
func (p *Page) arrange(v *pageView, f *messages.GroupView, changed func(int32, shownState)) error {
	known, kept := v.rows, len(v.rows)
	find := func(mri string) int {
		user, ok := p.company.numbers[mri]
		return slices.IndexFunc(known, func(r pageRow) bool { return ok && r.user == user })
	}
	for _, m := range f.Members {
		it := m.GetPresence()
		user, ok := p.company.numbers[it.GetUser()]
		s := measure.StateOf(it.GetAvailability(), it.GetActivity())
		switch at := find(it.GetUser()); {
		case !ok:
			return fmt.Errorf("the member %q is not in the directory", it.GetUser())
		case at < 0:
			known = append(known, pageRow{user, s, it.GetDevice()})
		case known[at].state != s:
			known[at] = pageRow{user, s, it.GetDevice()}
			changed(user, s)
		default:
			known[at].device = it.GetDevice()
		}
	}
	if f.Order == nil {
		if len(known) > kept {
			return errors.New("a new member has no place in the window")
		}
		return nil
	}
	v.rows = make([]pageRow, len(f.Order.Users))
	for i, mri := range f.Order.Users {
		at := find(mri)
		if at < 0 {
			return fmt.Errorf("the member %q of the window was never sent", mri)
		}
		v.rows[i] = known[at]
	}
	return nil
}
