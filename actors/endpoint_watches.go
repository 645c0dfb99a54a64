package actors

import (
	"cmp"
	"slices"
	"time"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/wheel"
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

// maxListChanges bounds the changes of an endpoint's list that wait.
const maxListChanges = 64

// onWatch changes the durable list when the changes before have been answered:
// sent together they could be placed in another order while the user moves
// between nodes, and a list that is to replace the old one would replace what
// was added after it.
func (ws *endpointWatches) onWatch(m *watch) {
	if !ws.endpoint.takes(m.epoch) {
		return
	}
	if ws.changes == nil {
		ws.changes = &listChanges{}
		ws.change(m)
		return
	}
	if len(ws.changes.waiting) >= maxListChanges {
		ws.reply(m, Answer{Err: messages.ErrOverloaded.With("too many changes of this endpoint's list wait for an answer")})
		return
	}
	ws.changes.waiting = append(ws.changes.waiting, m)
}

// listChanges are what waits while a change of the list is under way.
type listChanges struct{ waiting []*watch }

func (ws *endpointWatches) change(m *watch) {
	e := ws.endpoint
	wanted := m.waits
	if wanted == nil {
		wanted = e.client.stillWaits()
	}
	ws.requestList(m, func(done func(any, error)) {
		e.sys.sendWrite(m.write, cluster.User(e.key.User), func(at *messages.WriteStamp) any {
			return &messages.Subscribe{
				Endpoint: e.key.ID, Replace: m.Replace, Add: messages.FromUsers(m.Add), Remove: messages.FromUsers(m.Remove), Write: at,
			}
		}, wanted, done)
	})
}

// nextChange sends the next change that its client still wants.
func (ws *endpointWatches) nextChange() {
	for len(ws.changes.waiting) > 0 {
		m := ws.changes.waiting[0]
		ws.changes.waiting = ws.changes.waiting[1:]
		if ws.endpoint.client.isCurrent(m.epoch) {
			ws.change(m)
			return
		}
	}
	ws.changes = nil
}

// onList takes the durable list as it is now: the client is answered,
// then what is new is registered and what is gone let go.
func (ws *endpointWatches) onList(m listAnswer) {
	e := ws.endpoint
	if m.watch != nil {
		ws.nextChange()
	}
	err := m.err
	if err == nil {
		err = writeError(m.answer.GetError())
	}
	var targets, refused []presence.UserID
	if err == nil {
		targets, err = messages.ToUsers(m.answer.Targets)
	}
	if err == nil {
		refused, err = messages.ToUsers(m.answer.Refused)
	}
	if err != nil {
		ws.onListFailed(m, err)
		return
	}
	if m.watch != nil {
		ws.reply(m.watch, Answer{Watching: len(targets), Refused: ws.names(refused), OfWatch: true})
	}
	if m.watch == nil && m.answer.Session && !e.session.alive { // it was published at another gateway
		e.session.alive = true
		e.session.lease(e.sys.now().Add(LeaseTime + PingEvery))
	}
	ws.apply(targets, m.watch == nil)
	if ws.clientVersions != nil {
		ws.seedVersions()
	}
}

// onListFailed tells the client. A list that could not be read is read again while
// the connection is young: an owner whose disk has failed answers so until others
// have its users, and clients that were sent away for it would come back later
// each time. Then the client is asked to try another gateway.
func (ws *endpointWatches) onListFailed(m listAnswer, err error) {
	e := ws.endpoint
	now := e.sys.now()
	switch wait := messages.ErrorOf(err).RetryAfter; {
	case m.watch != nil:
		ws.reply(m.watch, Answer{Err: err})
	case m.session != e.resumeToken:
	case wait > 0 && now.Add(wait).Before(time.UnixMilli(e.client.attachedAt).Add(RequestTimeout)):
		r := &listRetry{endpoint: e, session: m.session}
		r.timer.Target = r
		e.sys.wheel.Schedule(&r.timer, now.Add(wheel.Jitter(wait, uint64(e.number))))
	default:
		e.client.disconnect(CloseGoingAway)
		e.resumeToken = secret{}
	}
}

// listRetry is the next attempt at reading the list of a session.
type listRetry struct {
	timer    wheel.Timer
	endpoint *endpoint
	session  secret
}

// Fire is called by the wheel.
func (r *listRetry) Fire(*wheel.Timer, time.Time) { r.endpoint.mailbox.PostOwn(r) }

func (ws *endpointWatches) onListRetry(r *listRetry) {
	if r.session == ws.endpoint.resumeToken {
		ws.read()
	}
}

func (ws *endpointWatches) reply(w *watch, a Answer) {
	e := ws.endpoint
	if w.done != nil {
		w.done(a)
		return
	}
	if e.client.conn != nil && e.client.isCurrent(w.epoch) {
		e.client.conn.Answer(w.id, a)
		e.client.unwritten = true
	}
}

// names are the users as the client calls them.
func (ws *endpointWatches) names(users []presence.UserID) []string {
	var out []string
	for _, u := range users {
		if u.Tenant == ws.endpoint.key.User.Tenant {
			out = append(out, u.MRI)
		} else {
			out = append(out, u.String())
		}
	}
	return out
}

// apply makes the endpoint watch exactly the targets, which are sorted. With all, those watched
// before are registered again too.
func (ws *endpointWatches) apply(targets []presence.UserID, all bool) {
	e := ws.endpoint
	had := make([]bool, len(targets))
	kept := make([]watchEntry, 0, len(targets))
	var gone []watchEntry
	for _, w := range ws.list {
		of := e.sys.watchedUsers.at(w.number)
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
			p := e.sys.watchedUsers.acquire(t)
			kept = append(kept, watchEntry{number: p.number})
			ws.wave.pending = append(ws.wave.pending, p)
		}
	}
	slices.SortFunc(kept, func(a, b watchEntry) int { return cmp.Compare(a.number, b.number) })
	ws.list = slices.Clip(kept)
	ws.end(gone)
}

// end ends what the endpoint no longer shows. A registration whose end is lost
// is found out by the publisher's next update.
func (ws *endpointWatches) end(gone []watchEntry) {
	e := ws.endpoint
	users := map[string][]*messages.Wanted{} // by the member that is told
	for i := range gone {
		of := e.sys.watchedUsers.at(gone[i].number)
		if gone[i].registered() {
			e.sys.watchedUsers.setRegistered(of, e.number, false)
			to := e.sys.node.Towards(of.shard())
			users[to] = append(users[to], &messages.Wanted{User: messages.FromUser(of.id)})
		}
		e.sys.watchedUsers.release(of)
	}
	for to, wanted := range users {
		m := &messages.Registers{Gateway: e.sys.node.Name, Endpoint: e.number, Wanted: wanted, Over: true}
		if e.sys.node.TellNode(to, m) != nil {
			e.sys.metrics.dropped.Inc()
		}
	}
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

// onUnwanted ends a registration that outlived its watch. One that was made
// anew since is left alone: it is answered anew.
func (ws *endpointWatches) onUnwanted(publisher presence.UserID) {
	e := ws.endpoint
	if _, watches := ws.find(e.sys.watchedUsers.find(publisher)); !watches {
		e.sys.endpoints.unregister(publisher, e.number)
	}
}

// onRegistrationLost registers again with a publisher that has lost its list.
func (ws *endpointWatches) onRegistrationLost(publisher presence.UserID) {
	p := ws.endpoint.sys.watchedUsers.find(publisher)
	if _, watches := ws.find(p); watches {
		ws.wave.pending = append(ws.wave.pending, p)
	}
}

// read asks the endpoint's own user for the durable list, which renews it.
func (ws *endpointWatches) read() {
	e := ws.endpoint
	ws.renewAt = e.sys.now().Add(renewEvery).Unix()
	m := ws.listRequest()
	ws.requestList(nil, func(done func(any, error)) { e.sys.node.Ask(cluster.User(e.key.User), m, RequestTimeout, done) })
}

// listRequest asks for the durable list and says where the endpoint is.
func (ws *endpointWatches) listRequest() *messages.Subscribe {
	e := ws.endpoint
	return &messages.Subscribe{Endpoint: e.key.ID, Gateway: e.sys.node.Name, Attached: e.client.openedAt}
}

// renew reads the durable list, which renews it, without need of the answer.
func (ws *endpointWatches) renew(now time.Time) {
	e := ws.endpoint
	if e.sys.node.Tell(cluster.User(e.key.User), ws.listRequest()) != nil {
		e.sys.metrics.dropped.Inc() // the next heartbeat tries again
		return
	}
	ws.renewAt = now.Add(renewEvery).Unix()
}

// seedVersions gives the endpoint's list the versions that its client has from elsewhere.
func (ws *endpointWatches) seedVersions() {
	for i := range ws.list {
		if w := &ws.list[i]; w.version() == 0 {
			w.setVersion(ws.clientVersions[ws.endpoint.sys.watchedUsers.at(w.number).id])
		}
	}
	ws.clientVersions = nil
}
