package run

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"rollcall/load/identity"
	"rollcall/load/measure"
	"rollcall/messages"
)

var start = time.Unix(1e9, 0)

func crowdAt(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }

// scene is one device's view of a room whose members are sorted.
type scene struct {
	*testing.T
	members    []*Member
	truths     truths
	departures int
	delays     []time.Duration
}

// allBusy returns the truth about so many people who have published Busy.
func allBusy(users int) truths {
	return slices.Repeat(truths{{Expected: measure.StateOf("Busy", "Busy"), Known: true}}, users)
}

func shown(members ...*Member) (list []*messages.RoomMember) {
	for _, m := range members {
		list = append(list, &messages.RoomMember{User: m.mri, Availability: "Busy", Activity: "Busy", Data: m.data()})
	}
	return list
}

func (s *scene) get(second int, f *messages.RoomView) {
	f.Room, f.GraceMs = s.members[0].Room(), 15_000
	n, err := s.members[0].Apply(f, crowdAt(second), func(d time.Duration) { s.delays = append(s.delays, d) })
	if s.departures += n; err != nil {
		s.Fatal(err)
	}
}

func (s *scene) load(second int, members ...*Member) {
	s.get(second, &messages.RoomView{Complete: true, Total: uint32(len(members)), Members: shown(members[:min(len(members), roomWindow)]...)})
}

func (s *scene) lose(second int, m *Member) {
	s.get(second, &messages.RoomView{Total: uint32(len(s.members) - 1), Left: []string{m.mri}})
}

func (s *scene) returnWithoutOne(back int) {
	s.members[0].Disconnect(crowdAt(1))
	s.load(2, s.members[:2]...)
	s.get(back, &messages.RoomView{Total: 3, Members: shown(s.members[2])})
}

func TestViewsAreJudged(t *testing.T) {
	for name, c := range map[string]struct {
		size  int
		play  func(s *scene, m []*Member)
		wants string // whether the view is right, the false departures and the delays
	}{
		"unchanged":         {3, func(*scene, []*Member) {}, "true 0 []"},
		"disconnected":      {3, func(_ *scene, m []*Member) { m[0].Disconnect(crowdAt(1)) }, "false 0 []"},
		"a move":            {3, func(s *scene, m []*Member) { m[1].Move(0, crowdAt(1)); s.lose(3, m[1]) }, "true 0 [2s]"},
		"a ghost":           {3, func(_ *scene, m []*Member) { m[1].Move(0, crowdAt(1)) }, "false 0 []"},
		"false departure":   {3, func(s *scene, m []*Member) { s.lose(1, m[1]) }, "false 1 []"},
		"long outage":       {3, func(s *scene, m []*Member) { m[1].Excuse(crowdAt(2)); s.lose(1, m[1]) }, "false 0 []"},
		"kept away, listed": {3, func(s *scene, m []*Member) { s.truths[m[1].User].Known = false }, "true 0 []"},
		"kept away, gone": {3, func(s *scene, m []*Member) {
			s.truths[m[1].User].Known = false
			m[1].Excuse(crowdAt(2))
			s.lose(1, m[1])
		}, "true 0 []"},
		"kept away, and another gone": {3, func(s *scene, m []*Member) { s.truths[m[1].User].Known = false; s.lose(1, m[2]) }, "false 1 []"},
		"in the background, listed":   {3, func(_ *scene, m []*Member) { m[1].SetAway(true, crowdAt(99)) }, "true 0 []"},
		"long in the background":      {3, func(_ *scene, m []*Member) { m[1].SetAway(true, crowdAt(99)); m[1].SetGone() }, "false 0 []"},
		"back from the background":    {3, func(_ *scene, m []*Member) { m[1].SetGone(); m[1].SetAway(false, crowdAt(1)) }, "true 0 []"},
		"back in time":                {3, func(s *scene, _ []*Member) { s.returnWithoutOne(15) }, "true 0 []"},
		"back too late":               {3, func(s *scene, _ []*Member) { s.returnWithoutOne(17) }, "true 1 []"},
		"typing is lost":              {3, func(_ *scene, m []*Member) { m[1].SetTyping(true, crowdAt(1)) }, "false 0 []"},
		"typing": {3, func(s *scene, m []*Member) {
			m[1].SetTyping(true, crowdAt(1))
			s.get(2, &messages.RoomView{Total: 3, Typing: shown(m[1])})
		}, "true 0 [1s]"},
		"another typist": {3, func(s *scene, m []*Member) {
			m[1].SetTyping(true, crowdAt(1))
			s.get(2, &messages.RoomView{Total: 3, Typing: shown(m[2])})
		}, "false 0 []"},
		"another state": {3, func(s *scene, m []*Member) {
			s.get(1, &messages.RoomView{Total: 3, Members: []*messages.RoomMember{{User: m[1].mri, Availability: "Away", Data: m[1].data()}}})
		}, "false 0 []"},
		"pushed out of the window": {roomWindow + 1, func(s *scene, m []*Member) {
			m[0].view = roomView{}
			s.load(0, m[1:]...)
			s.get(1, &messages.RoomView{Total: roomWindow + 1, Members: shown(m[0]), Left: []string{m[roomWindow].mri}})
		}, "true 0 []"},
	} {
		t.Run(name, func(t *testing.T) {
			var users []identity.User
			for u := range 4 * c.size {
				users = append(users, identity.User{Tenant: fmt.Sprint(u % 2), MRI: fmt.Sprint(u)})
			}
			all := newCrowd(users, len(users), 1, c.size, rand.New(rand.NewPCG(1, 1)))
			s := &scene{T: t, truths: allBusy(len(users)), members: all.Truth(nil).rooms[0]}
			for _, m := range s.members {
				m.view.since = start
			}
			s.load(0, s.members...)
			c.play(s, s.members)
			_, wrong := all.Truth(s.truths).Flaw(s.members[0])
			if got := fmt.Sprint(!wrong, s.departures, s.delays); got != c.wants {
				t.Errorf("got %s, want %s", got, c.wants)
			}
		})
	}
}
