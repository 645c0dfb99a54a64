package actors

import (
	"sync"

	"rollcall/persistence"
	"rollcall/presence"
)

// refusingStore is a memoryStore that refuses at once, in the caller's turn, or
// holds answers back.
type refusingStore struct {
	*memoryStore

	mu        sync.Mutex
	refuse    map[string]error // by method
	calls     map[string]int
	holding   map[string]bool
	held      []func()
	forgiving int // the number of refusals after which a method works again, so that a spinning actor cannot hang the test
}

// refusing replaces a world's store with a refusingStore on top of m.
func refusing(w *world, m *memoryStore) *refusingStore {
	s := &refusingStore{memoryStore: m, refuse: map[string]error{}, calls: map[string]int{}, holding: map[string]bool{}, forgiving: 2000}
	w.backing.Store = s
	return s
}

// enter serves a call: refuse it, hold it, or let it pass.
func (s *refusingStore) enter(method string, refuse func(error), pass func()) {
	s.mu.Lock()
	s.calls[method]++
	err := s.refuse[method]
	if err != nil && s.calls[method] > s.forgiving {
		err = nil
	}
	if s.holding[method] {
		s.held = append(s.held, func() { s.enter(method, refuse, pass) })
		s.calls[method]--
		s.mu.Unlock()
		return
	}
	s.mu.Unlock()
	if err != nil {
		refuse(err)
		return
	}
	pass()
}

func (s *refusingStore) Commit(c persistence.Commit, announced bool, done func(int, error)) {
	method := "commit"
	if c.Version == 0 {
		method = "commit watch" // a list alone
	}
	s.enter(method, func(err error) { done(0, err) }, func() { s.memoryStore.Commit(c, announced, done) })
}

func (s *refusingStore) Load(u presence.UserID, done func(persistence.Loaded, error)) {
	s.enter("load", func(err error) { done(persistence.Loaded{}, err) }, func() { s.memoryStore.Load(u, done) })
}

func (s *refusingStore) LoadWatch(u presence.UserID, endpoint string, done func(presence.Element, bool, error)) {
	s.enter("load watch", func(err error) { done(presence.Element{}, false, err) },
		func() { s.memoryStore.LoadWatch(u, endpoint, done) })
}

func (s *refusingStore) set(method string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refuse[method], s.calls[method] = err, 0
}

func (s *refusingStore) count(method string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls[method]
}

func (s *refusingStore) hold(method string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holding[method] = true
}

func (s *refusingStore) release() {
	s.mu.Lock()
	held := s.held
	s.held, s.holding = nil, map[string]bool{}
	s.mu.Unlock()
	for _, call := range held {
		call()
	}
}
