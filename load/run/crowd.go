package run

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"rollcall/load/identity"
	"rollcall/messages"
)

// A Crowd holds who is in which room of a load test, and checks what each member's device shows of it.
//
// It owns the truth and the views. It never sends a frame or reads a clock, and shares no code with a node's rooms.

// Crowd is the people in rooms. It is safe for concurrent use.
type Crowd struct {
	Members []*Member          // those that this machine plays, in a random order
	byUser  []*Member          // each person's first seat
	byMRI   map[string]*Member // likewise
}

// Member is a person in one room, with one device. Its methods need the device's lock.
type Member struct {
	User   int32
	seats  []*Member // the person in each of their rooms
	slot   int       // the index in seats. Each slot has its own rooms, so nobody is twice in one
	remote bool      // another machine plays the member, so its stay is not known
	crowd  *Crowd
	mri    string
	rooms  *span // of the member's tenant
	stay   atomic.Pointer[stay]
	view   roomView
}

// span is the range of a tenant's room numbers.
type span struct {
	tenant       string
	first, count int
}

// stay is the truth about a member. It is immutable, so that other members' devices can read it.
type stay struct {
	room             int
	typing           bool
	away             bool      // the phone is in the background, so the member departs at some time
	gone             bool      // that time is over
	entered, changed time.Time // when entering, and the last change of any kind, were due
	excusedUntil     time.Time // a departure before this time is right
}

// newCrowd puts so many of the users into each rooms of the given size. A room never spans tenants, so each tenant's last may
// be smaller.
func newCrowd(users []identity.User, members, each, size int, random *rand.Rand) *Crowd {
	c, tenants := &Crowd{byUser: make([]*Member, len(users)), byMRI: map[string]*Member{}}, map[string][]*Member{}
	for _, u := range random.Perm(len(users))[:members] {
		seats := make([]*Member, each)
		for slot := range seats {
			seats[slot] = &Member{User: int32(u), seats: seats, slot: slot, crowd: c, mri: users[u].MRI}
		}
		c.byUser[u], c.byMRI[users[u].MRI] = seats[0], seats[0]
		c.Members, tenants[users[u].Tenant] = append(c.Members, seats...), append(tenants[users[u].Tenant], seats[0])
	}
	first := 0
	for _, u := range users {
		own := tenants[u.Tenant]
		delete(tenants, u.Tenant)
		for slot := 0; slot < each && len(own) > 0; slot++ {
			if slot > 0 {
				// People meet others in each of their rooms.
				random.Shuffle(len(own), func(i, j int) { own[i], own[j] = own[j], own[i] })
			}
			rooms := &span{u.Tenant, first, (len(own) + size - 1) / size}
			for i, m := range own {
				m.seats[slot].rooms = rooms
				m.seats[slot].stay.Store(&stay{room: first + i/size})
			}
			first += rooms.count
		}
	}
	// The members were dealt in this order, so acting in it would put the whole load on one room after another.
	random.Shuffle(len(c.Members), func(i, j int) { c.Members[i], c.Members[j] = c.Members[j], c.Members[i] })
	return c
}

// Keep leaves the members for whom plays returns false to other machines.
func (c *Crowd) Keep(plays func(user int32) bool) {
	c.Members = slices.DeleteFunc(c.Members, func(m *Member) bool {
		m.remote = !plays(m.User)
		return m.remote
	})
}

// Seats returns the user as a member of each of their rooms.
func (c *Crowd) Seats(user int32) []*Member {
	if c.byUser[user] == nil {
		return nil
	}
	return c.byUser[user].seats
}

// named returns the person with the given MRI as a member of the rooms that m can be in, or nil.
func (m *Member) named(mri string) *Member {
	if other := m.crowd.byMRI[mri]; other != nil {
		return other.seats[m.slot]
	}
	return nil
}

func (m *Member) change(edit func(*stay)) {
	s := *m.stay.Load()
	edit(&s)
	m.stay.Store(&s)
}

// Room returns the name of the member's room.
func (m *Member) Room() string { return "load:" + strconv.Itoa(m.stay.Load().room) }

func (m *Member) data() string { return `{"name":"Person ` + strconv.Itoa(int(m.User)) + `"}` }

// Entry returns the request that enters the member's room, or updates the entry. It asks for the default window.
func (m *Member) Entry() *messages.EnterRoom {
	return &messages.EnterRoom{Room: m.Room(), Data: m.data(), Typing: m.Typing()}
}

// Typing reports whether the member is typing.
func (m *Member) Typing() bool { return m.stay.Load().typing }

// SetTyping records that the member starts or stops typing. The change is not timed if the device has no connection.
func (m *Member) SetTyping(typing bool, due time.Time) {
	if !m.Loaded() {
		due = time.Time{}
	}
	m.change(func(s *stay) { s.typing, s.changed = typing, due })
}

// Move puts the member into another room, which the number lot chooses. It returns false if the tenant has no other.
func (m *Member) Move(lot int, due time.Time) bool {
	all := m.rooms
	if all.count < 2 {
		return false
	}
	m.change(func(s *stay) {
		s.room = all.first + (s.room-all.first+1+lot%(all.count-1))%all.count
		s.typing, s.entered, s.changed = false, due, due
	})
	m.view = roomView{}
	return true
}

// Excuse records that the others may rightly see the member depart until the given time.
func (m *Member) Excuse(until time.Time) { m.change(func(s *stay) { s.excusedUntil = until }) }

// SetAway records that the member's phone goes to the background or returns, and excuses a departure until the given time.
func (m *Member) SetAway(away bool, until time.Time) {
	m.change(func(s *stay) { s.away, s.gone, s.excusedUntil = away, false, until })
}

// SetGone records that no view may list the member any longer, until its phone returns.
func (m *Member) SetGone() { m.change(func(s *stay) { s.gone = true }) }
