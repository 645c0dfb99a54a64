package run

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"rollcall/load/identity"
	"rollcall/load/measure"
	"rollcall/messages"
	"rollcall/presence"
)

func mri(u int) string { return fmt.Sprint("8:u", u) }

func company(users, teamSize int) *Company {
	all := make([]identity.User, users)
	for u := range all {
		all[u] = identity.User{Tenant: "5c0a7a10-9d3e-4b61-8f21-000000000001", MRI: mri(u)}
	}
	return NewCompany(all, teamSize)
}

// frame describes a group of three. The members have the form "1=Busy", and order is nil if it has not changed.
func frame(watch string, complete bool, counts map[string]uint32, matching uint32, order []int, members ...string) *messages.GroupView {
	f := &messages.GroupView{
		Watch: watch, Complete: complete, Total: 3, Matching: matching, Counts: counts,
		Locations: map[string]uint32{presence.LocationType(0).String(): 3},
	}
	for _, m := range members {
		user, state, _ := strings.Cut(m, "=")
		f.Members = append(f.Members, &messages.GroupMember{Presence: &messages.PresenceItem{User: "8:u" + user, Availability: state, Activity: state}})
	}
	if order != nil {
		f.Order = &messages.GroupOrder{}
		for _, u := range order {
			f.Order.Users = append(f.Order.Users, mri(u))
		}
	}
	return f
}

// loaded returns the page of a company of three, in which only user 1 is online and busy.
func loaded(t *testing.T) (*Company, *Page) {
	t.Helper()
	c := company(3, 3)
	p, counts := c.Open(0), map[string]uint32{"Busy": 1, "Offline": 2}
	p.Restart()
	for _, f := range []*messages.GroupView{
		frame("0", true, counts, 3, nil), frame("1", true, counts, 1, []int{1}, "1=Busy"), frame("2", true, counts, 3, nil),
	} {
		if p.Loaded() {
			t.Fatal("loaded before the watch", f.Watch)
		}
		if err := p.Apply(f, nil); err != nil {
			t.Fatal(err)
		}
	}
	if !p.Loaded() {
		t.Fatal("not loaded")
	}
	return c, p
}

// truth has a state for each user, which is "?" if it is in doubt.
func truth(states ...string) *pageTruth {
	var all truths
	for _, s := range states {
		all = append(all, measure.Truth{Expected: measure.StateOf(s, s), Known: s != "?"})
	}
	return newPageTruth(all)
}

func TestPageWatchesItsOwnTeamOnce(t *testing.T) {
	c := company(100, 2)
	for user, teams := range map[int32]int{0: firstView.OtherTeams, 99: firstView.OtherTeams + 1} {
		var groups []string
		for _, r := range c.Open(user).Restart()[len(firstView.Everybody):] {
			groups = append(groups, r.Group)
		}
		if slices.Sort(groups); len(groups) != teams || len(slices.Compact(groups)) != teams || !slices.Contains(groups, c.teamOf[user].id) {
			t.Errorf("user %d watches %d teams, want %d with their own", user, len(groups), teams)
		}
	}
}

func TestWrongCountsAndWindowsAreFound(t *testing.T) {
	_, p := loaded(t)
	for states, want := range map[string]int{
		"Offline Busy Offline": 0,
		"Busy Offline Offline": 1, // the same counts, and another window
		"Offline Away Offline": 3,
		"Offline ? Offline":    0,
		"? Busy ?":             0,
		"? Away Offline":       3,
		"Offline ? Busy":       1,
		"? ? Busy":             1, // the counts may be right, but the window lacks somebody
	} {
		if got := truth(strings.Fields(states)...).Flaws(p); len(got) != want {
			t.Errorf("%v: got %+v, want %d wrong watches", states, got, want)
		}
	}
}

func TestOnlyMembersWhoStayAreChanges(t *testing.T) {
	_, p := loaded(t)
	var changed []int32
	counts := map[string]uint32{"Away": 2, "Offline": 1}
	for _, f := range []*messages.GroupView{
		frame("0", false, counts, 3, nil), frame("1", false, counts, 2, []int{0, 1}, "0=Away", "1=Away"), frame("2", false, counts, 3, nil),
	} {
		if err := p.Apply(f, func(user int32, _ shownState) { changed = append(changed, user) }); err != nil {
			t.Fatal(err)
		}
	}
	if wrong := len(truth("Away", "Away", "Offline").Flaws(p)); wrong != 0 || !slices.Equal(changed, []int32{1}) {
		t.Errorf("%d watches are wrong, and the users %v have changed", wrong, changed)
	}
}

func TestFramesThatACorrectNodeDoesNotSend(t *testing.T) {
	same, other := map[string]uint32{"Busy": 1, "Offline": 2}, map[string]uint32{"Busy": 2, "Offline": 1}
	for want, f := range map[string]*messages.GroupView{
		"unknown watch":        frame("3", false, other, 3, nil),
		"exactly the first":    frame("0", true, other, 3, nil),
		"changes nothing":      frame("1", false, same, 1, []int{1}, "1=Busy"),
		"2 members by state":   frame("0", false, map[string]uint32{"Busy": 2}, 3, nil),
		"not in the directory": frame("1", false, other, 2, []int{1, 7}, "7=Busy"),
		"has no place":         frame("1", false, other, 2, nil, "2=Busy"),
		"was never sent":       frame("1", false, other, 2, []int{1, 2}),
	} {
		_, p := loaded(t)
		if err := p.Apply(f, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
