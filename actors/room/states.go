package room

import (
	"sync"

	"rollcall/presence"
)

// People supplies the states of users. It reports their changes with States.Changed.
type People interface {
	// Hold starts to follow a user, until Release.
	Hold(presence.UserID)
	Release(presence.UserID)
	// State returns a user's public state, or nil if it is not known yet, and the hashes of the viewers whom they block.
	State(presence.UserID) (state *presence.State, blocked []uint64)
}

// status is what rooms need of a user's state.
type status struct {
	availability presence.Availability
	activity     presence.Activity
	noteData     string
	blocked      []uint64
}

// States passes the states of members from People to the workers. One goroutine calls its exported methods, and only
// those call People.
type States struct {
	people  People
	workers []*worker
	holders map[presence.UserID]uint32 // a bit for each worker that has the user as a member
	wake    chan struct{}

	mu    sync.Mutex
	holds map[hold]bool // the changes since the last call of Work; false is a release
}

type hold struct {
	user   presence.UserID
	worker int
}

func newStates(people People, workers []*worker) *States {
	return &States{people: people, workers: workers, holders: map[presence.UserID]uint32{}, wake: make(chan struct{}, 1)}
}

// setHeld starts or stops sending a user's states to a worker. It may be called from any goroutine.
func (s *States) setHeld(u presence.UserID, w *worker, held bool) {
	s.mu.Lock()
	if s.holds == nil {
		s.holds = map[hold]bool{}
	}
	s.holds[hold{u, w.index}] = held
	s.mu.Unlock()
	signal(s.wake)
}

// Wake returns a channel that receives a value when Work should be called.
func (s *States) Wake() <-chan struct{} { return s.wake }

// Idle reports whether no user is held.
func (s *States) Idle() bool { return len(s.holders) == 0 }

// Work holds the users who have become members, and releases those who no longer are.
func (s *States) Work() {
	s.mu.Lock()
	holds := s.holds
	s.holds = nil
	s.mu.Unlock()
	for h, held := range holds {
		before, bit := s.holders[h.user], uint32(1)<<h.worker
		switch {
		case held:
			if s.holders[h.user] = before | bit; before == 0 {
				s.people.Hold(h.user)
			}
			s.send(h.user, bit)
		case before == bit:
			delete(s.holders, h.user)
			s.people.Release(h.user)
		case before != 0:
			s.holders[h.user] = before &^ bit
		}
	}
	if s.Idle() {
		s.holders = map[presence.UserID]uint32{} // Go maps never release memory
	}
}

// Changed is called after a user's state or blocks may have changed.
func (s *States) Changed(u presence.UserID) {
	if holders := s.holders[u]; holders != 0 {
		s.send(u, holders)
	}
}

func (s *States) send(u presence.UserID, holders uint32) {
	state, blocked := s.people.State(u)
	for i, w := range s.workers {
		if state == nil || holders&(1<<i) == 0 {
			continue
		}
		w.post(func(in *inbox) {
			if in.states == nil {
				in.states = map[presence.UserID]status{}
			}
			in.states[u] = status{state.Availability, state.Activity, state.Note.Data, blocked}
		})
	}
}
