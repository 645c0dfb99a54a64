package actors

import (
	"cmp"
	"slices"
	"time"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
)

// registrationWave is the wave under way and what has still to be registered.
type registrationWave struct {
	pending    []*watchedUser
	unanswered int       // answers of the last wave
	deadline   time.Time // when the next wave goes out without them
	size       int       // of a wave; 0: waveSize
	retries    uint8     // waves in a row that were not answered in time
}

// afterOverflow makes the next waves smaller after one that did not fit through the queue. If
// even a single state did not fit, the next wave waits.
func (a *registrationWave) afterOverflow(now time.Time) registrationWave {
	if a.size == 1 {
		return registrationWave{size: 1, unanswered: 1, deadline: now.Add(waveTimeout)}
	}
	return registrationWave{size: max(1, cmp.Or(a.size, waveSize)/4)}
}

// askAgain repeats the registrations with users whose answers may be lost. The wave under way is
// waited for until deadline at the latest. The users are sorted by number.
func (a *registrationWave) askAgain(users []*watchedUser, deadline time.Time) {
	if len(users) == 0 {
		return
	}
	a.pending = append(slices.DeleteFunc(a.pending, func(p *watchedUser) bool {
		_, found := slices.BinarySearchFunc(users, p, func(a, b *watchedUser) int { return cmp.Compare(a.number, b.number) })
		return found
	}), users...)
	if a.deadline.After(deadline) {
		a.deadline, a.retries = deadline, 0
	}
}

func (a *registrationWave) answered() {
	if a.unanswered > 0 {
		a.unanswered--
	}
}

// remove drops a user that is not watched any more.
func (a *registrationWave) remove(p *watchedUser, answered bool) {
	before := len(a.pending)
	a.pending = slices.DeleteFunc(a.pending, func(x *watchedUser) bool { return x == p })
	if len(a.pending) == before && !answered { // it was asked
		a.answered()
	}
}

// askNext sends the next wave of registrations if its turn has come. Those that
// nobody has answered go out again at the end: a busy publisher may have
// dropped them.
func (ws *endpointWatches) askNext() {
	e := ws.endpoint
	a := &ws.wave
	if len(a.pending) == 0 && a.unanswered == 0 {
		*a = registrationWave{}
		return
	}
	if e.client.conn == nil || e.queue.Bytes() > waveQueueBytes || e.queue.NeedsResync() {
		a.deadline = time.Time{} // an acknowledgement or a connection brings the next turn
		return
	}
	now := e.sys.now()
	if a.unanswered > 0 && now.Before(a.deadline) {
		return
	}
	if a.unanswered > 0 {
		a.retries = min(a.retries+1, maxBackoff)
	} else {
		a.retries = 0
	}
	if len(a.pending) == 0 {
		a.pending = ws.unanswered()
	}
	size := cmp.Or(a.size, waveSize)
	left := a.pending
	a.pending, a.unanswered, a.deadline = nil, 0, now.Add(waveTimeout<<a.retries)
	wave := map[string][]*watchedUser{} // by the member that is asked
	for len(left) > 0 && a.unanswered < size {
		p := left[0]
		left = left[1:]
		i, watches := ws.find(p)
		if !watches {
			continue
		}
		if !p.id.Tracked() { // it can have no presence
			var c presence.Clock
			e.onUpdate(&Update{Publisher: p.id, Version: c.Next(now), of: p})
			continue
		}
		to := e.sys.node.Towards(p.shard())
		wave[to] = append(wave[to], p)
		if ws.list[i].version() == 0 { // else it is only told of a newer state
			a.unanswered++
		}
	}
	for to, publishers := range wave {
		if ws.register(to, publishers) != nil {
			a.pending = append(a.pending, publishers...)
			a.unanswered = max(a.unanswered, 1)
		}
	}
	a.pending = append(left, a.pending...) // what did not go out comes last
	if len(a.pending) == 0 && a.unanswered == 0 {
		*a = registrationWave{}
	}
}

func (ws *endpointWatches) unanswered() (left []*watchedUser) {
	for _, w := range ws.list {
		if w.version() == 0 {
			left = append(left, ws.endpoint.sys.watchedUsers.at(w.number))
		}
	}
	return left
}

// register asks publishers, all by way of one member, for their states and for what
// changes from now on.
func (ws *endpointWatches) register(to string, publishers []*watchedUser) error {
	e := ws.endpoint
	if to == e.sys.node.ID {
		ws.registerHere(publishers)
		return nil
	}
	m := &messages.Registers{
		Viewer: e.viewer, Gateway: e.sys.node.Name, Endpoint: e.number, Wanted: make([]*messages.Wanted, len(publishers)),
	}
	each := make([]struct {
		wanted messages.Wanted
		user   messages.User
	}, len(publishers))
	for i, p := range publishers {
		x := &each[i]
		x.user.Tenant, x.user.Mri, x.wanted.User = p.id.Tenant[:], p.id.MRI, &x.user
		x.wanted.Have, x.wanted.Newest = ws.markRegistered(p)
		m.Wanted[i] = &x.wanted
	}
	return e.sys.node.TellNode(to, m)
}

// registerHere is register for users of this node, whose names need not be written and read again.
func (ws *endpointWatches) registerHere(publishers []*watchedUser) {
	e := ws.endpoint
	each := make([]messages.Register, len(publishers))
	for i, p := range publishers {
		r := &each[i]
		r.Viewer, r.Gateway, r.Endpoint = e.viewer, e.sys.node.Name, e.number
		r.Have, r.Newest = ws.markRegistered(p)
		if e.sys.node.Tell(cluster.User(p.id), r) != nil {
			e.sys.metrics.dropped.Inc() // a later wave repeats it
		}
	}
}

// markRegistered returns the versions that the endpoint and its gateway have of a watched user.
func (ws *endpointWatches) markRegistered(p *watchedUser) (have, newest uint64) {
	e := ws.endpoint
	at, _ := ws.find(p)
	w := &ws.list[at]
	w.high &^= lostBit
	if !w.registered() {
		w.high |= registeredBit
		e.sys.watchedUsers.setRegistered(p, e.number, true)
	}
	return uint64(w.version()), uint64(e.sys.watchedUsers.newest(p))
}

// resync starts over after updates were dropped: state, not history, is what
// the client is owed, so every watched user is asked for its present state.
func (ws *endpointWatches) resync(now time.Time) {
	e := ws.endpoint
	e.sys.metrics.resyncs.Inc()
	e.queue.Resynced()
	ws.wave = ws.wave.afterOverflow(now)
	for i := range ws.list {
		ws.list[i].setVersion(0)
		ws.wave.pending = append(ws.wave.pending, e.sys.watchedUsers.at(ws.list[i].number))
	}
}

// Snapshots are asked for in waves, so that a long list fits through the
// queue: the next wave goes out when the last one has been answered and the
// client keeps up.
const (
	waveSize       = 100
	waveQueueBytes = 24 << 10        // bytes in the queue up to which a wave may start
	waveTimeout    = 3 * time.Second // for answers: asking again too soon keeps an owner busy that is behind
	// maxBackoff bounds the doublings of waveTimeout for an owner that is slow.
	maxBackoff = 3
)
