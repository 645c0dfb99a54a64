package endpoint

import (
	"cmp"
	"slices"
	"time"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
)

// endpointWatches are the users that an endpoint shows, and what has still to be asked of
// their owners.
type endpointWatches struct {
	endpoint       *endpoint
	list           []watchEntry // sorted by number
	wave           registrationWave
	changes        *listChanges                         // nil: none is under way
	clientVersions map[presence.UserID]presence.Version // that the client has, until the list is known
	awaitsTurn     bool                                 // the endpoint is queued at the registrationPacer
	renewAt        int64                                // unix seconds, when the durable list is renewed
}

// watchEntry is one user that the endpoint shows, with the version it was sent
// last.
type watchEntry struct {
	number    uint32 // of the publisher
	high, low uint32 // the version in halves, which need no padding; high has the flags too
}

// The flags of a watchEntry are bits that no version has before the year 4199.
const (
	registeredBit = 1 << 31
	lostBit       = 1 << 30 // the owner may not know the registration, which waits for the registrationPacer
	watchFlags    = registeredBit | lostBit
)

func (w *watchEntry) version() presence.Version {
	return presence.Version(w.high&^watchFlags)<<32 | presence.Version(w.low)
}

func (w *watchEntry) setVersion(v presence.Version) {
	w.high, w.low = w.high&watchFlags|uint32(v>>32), uint32(v)
}

func (w *watchEntry) registered() bool { return w.high&registeredBit != 0 }

func (w *watchEntry) lost() bool { return w.high&lostBit != 0 }

func (ws *endpointWatches) find(p *watchedUser) (int, bool) {
	if p == nil {
		return 0, false
	}
	i := ws.search(p.number)
	return i, i < len(ws.list) && ws.list[i].number == p.number && !p.released.Load()
}

// search is the first place whose number is not below this one. The last steps of a binary search would each
// wait for memory; reads in strides do not depend on each other.
func (ws *endpointWatches) search(number uint32) int {
	const stride = 5 // entries in a cache line
	list, i, end := ws.list, 0, len(ws.list)
	for end-i > 16*stride {
		if half := (i + end) / 2; list[half].number < number {
			i = half + 1
		} else {
			end = half
		}
	}
	for i+stride < end && list[i+stride].number < number {
		i += stride
	}
	for i < end && list[i].number < number {
		i++
	}
	return i
}

// apply makes the endpoint watch exactly the targets, which are sorted. With all, those watched
// before are registered again too.
func (ws *endpointWatches) apply(targets []presence.UserID, all bool) {
	e := ws.endpoint
	had := make([]bool, len(targets))
	kept := make([]watchEntry, 0, len(targets))
	var gone []watchEntry
	for _, w := range ws.list {
		of := e.gw.watched.at(w.number)
		i, wanted := slices.BinarySearchFunc(targets, of.id, presence.UserID.Compare)
		if !wanted {
			gone = append(gone, w)
			e.queue.Drop(w.number)
			ws.wave.remove(of, w.version() != 0)
			continue
		}
		had[i] = true
		kept = append(kept, w)
		if all {
			ws.wave.pending = append(ws.wave.pending, of)
		}
	}
	ws.wave.pending = slices.Grow(ws.wave.pending, len(targets)-len(kept))
	for i, t := range targets {
		if !had[i] {
			p := e.gw.watched.acquire(t)
			kept = append(kept, watchEntry{number: p.number})
			ws.wave.pending = append(ws.wave.pending, p)
		}
	}
	slices.SortFunc(kept, func(a, b watchEntry) int { return cmp.Compare(a.number, b.number) })
	ws.list = slices.Clip(kept)
	ws.end(gone)
}

// seedVersions gives the endpoint's list the versions that its client has from elsewhere.
func (ws *endpointWatches) seedVersions() {
	for i := range ws.list {
		if w := &ws.list[i]; w.version() == 0 {
			w.setVersion(ws.clientVersions[ws.endpoint.gw.watched.at(w.number).id])
		}
	}
	ws.clientVersions = nil
}

// end ends what the endpoint no longer shows. A registration whose end is lost
// is found out by the publisher's next update.
func (ws *endpointWatches) end(gone []watchEntry) {
	e := ws.endpoint
	users := map[string][]*messages.Wanted{} // by the member that is told
	for i := range gone {
		of := e.gw.watched.at(gone[i].number)
		if gone[i].registered() {
			e.gw.watched.setRegistered(of, e.number, false)
			to := e.gw.Node.Towards(of.shard())
			users[to] = append(users[to], &messages.Wanted{User: messages.FromUser(of.id)})
		}
		e.gw.watched.release(of)
	}
	for to, wanted := range users {
		m := &messages.Registers{Gateway: e.gw.Node.Name, Endpoint: e.number, Wanted: wanted, Over: true}
		if e.gw.Node.TellNode(to, m) != nil {
			e.gw.Metrics.Dropped.Inc()
		}
	}
}

// onUnwanted ends a registration that outlived its watch. One that was made
// anew since is left alone: it is answered anew.
func (ws *endpointWatches) onUnwanted(publisher presence.UserID) {
	e := ws.endpoint
	if _, watches := ws.find(e.gw.watched.find(publisher)); !watches {
		e.gw.Deliverer.unregister(publisher, e.number)
	}
}

// onRegistrationLost registers again with a publisher that has lost its list.
func (ws *endpointWatches) onRegistrationLost(publisher presence.UserID) {
	p := ws.endpoint.gw.watched.find(publisher)
	if _, watches := ws.find(p); watches {
		ws.wave.pending = append(ws.wave.pending, p)
	}
}

// Snapshots are asked for in waves, so that a long list fits through the
// queue: the next wave goes out when the last one has been answered and the
// client keeps up.
const (
	waveSize       = 100
	waveQueueBytes = 24 << 10        // bytes in the queue up to which a wave may start
	WaveTimeout    = 3 * time.Second // for answers: asking again too soon keeps an owner busy that is behind
	// MaxBackoff bounds the doublings of WaveTimeout for an owner that is slow.
	MaxBackoff = 3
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
		return registrationWave{size: 1, unanswered: 1, deadline: now.Add(WaveTimeout)}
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
	now := e.gw.Now()
	if a.unanswered > 0 && now.Before(a.deadline) {
		return
	}
	if a.unanswered > 0 {
		a.retries = min(a.retries+1, MaxBackoff)
	} else {
		a.retries = 0
	}
	if len(a.pending) == 0 {
		a.pending = ws.unanswered()
	}
	size := cmp.Or(a.size, waveSize)
	left := a.pending
	a.pending, a.unanswered, a.deadline = nil, 0, now.Add(WaveTimeout<<a.retries)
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
		to := e.gw.Node.Towards(p.shard())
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
			left = append(left, ws.endpoint.gw.watched.at(w.number))
		}
	}
	return left
}

// register asks publishers, all by way of one member, for their states and for what
// changes from now on.
func (ws *endpointWatches) register(to string, publishers []*watchedUser) error {
	e := ws.endpoint
	if to == e.gw.Node.ID {
		ws.registerHere(publishers)
		return nil
	}
	m := &messages.Registers{
		Viewer: e.viewer, Gateway: e.gw.Node.Name, Endpoint: e.number, Wanted: make([]*messages.Wanted, len(publishers)),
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
	return e.gw.Node.TellNode(to, m)
}

// registerHere is register for users of this node, whose names need not be written and read again.
func (ws *endpointWatches) registerHere(publishers []*watchedUser) {
	e := ws.endpoint
	each := make([]messages.Register, len(publishers))
	for i, p := range publishers {
		r := &each[i]
		r.Viewer, r.Gateway, r.Endpoint = e.viewer, e.gw.Node.Name, e.number
		r.Have, r.Newest = ws.markRegistered(p)
		if e.gw.Node.Tell(cluster.User(p.id), r) != nil {
			e.gw.Metrics.Dropped.Inc() // a later wave repeats it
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
		e.gw.watched.setRegistered(p, e.number, true)
	}
	return uint64(w.version()), uint64(e.gw.watched.newest(p))
}

// resync starts over after updates were dropped: state, not history, is what
// the client is owed, so every watched user is asked for its present state.
func (ws *endpointWatches) resync(now time.Time) {
	e := ws.endpoint
	e.gw.Metrics.Resyncs.Inc()
	e.queue.Resynced()
	ws.wave = ws.wave.afterOverflow(now)
	for i := range ws.list {
		ws.list[i].setVersion(0)
		ws.wave.pending = append(ws.wave.pending, e.gw.watched.at(ws.list[i].number))
	}
}
