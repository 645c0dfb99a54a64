package room

import (
	"context"
	"sync"
	"time"

	"rollcall/actors/env"
	"rollcall/cluster/mailbox"
	"rollcall/internal/wheel"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/presence/shard"
)

const (
	// tickEvery is the least interval between two frames of a room for one client.
	tickEvery = 100 * time.Millisecond
	// checkEvery is the interval of the look at every room and visit, which ends what has run out.
	checkEvery = time.Second
	// maxNews bounds the actors' messages that wait for a worker. A dropped one leaves a gap, which is repaired.
	maxNews = 100_000
	// syncsPerTick bounds the whole lists that a worker sends at one tick after the members have changed.
	syncsPerTick = 1_000
)

// worker serves some of a gateway's rooms, in one goroutine.
type worker struct {
	*Service
	index int
	wake  chan struct{}

	mu    sync.Mutex
	inbox inbox
	usage usage // at the last periodic look

	rooms  map[presence.UserID]*room // by the ID in their address
	people map[presence.UserID]*person
	budget
	entries   int
	touched   []*room            // rooms that have something to tell their actors
	unsynced  map[*room]struct{} // rooms without the actor's answer
	unsettled map[*room]struct{} // rooms whose viewers may be due a frame
	turns     []*tenant          // those with rooms that are due, in the order of their turns
	newcomers newcomers
	framer    framer
	unflushed []*share
	tick      int64
	checkAt   time.Time
	number    uint64 // the last id of an entry or number of a list
	stamped   int64  // the last result of stamp
}

// inbox holds what has arrived since the last call of takeInbox.
type inbox struct {
	shares    []*share // those whose requests have changed
	news      []news
	states    map[presence.UserID]status
	readers   []*reader
	inquiries []inquiry
	lost      *shard.Set // the shards whose actors may have lost this gateway's lists
}

type news struct {
	room presence.UserID
	*messages.RoomNews
}

func newWorker(s *Service, index int) *worker {
	w := &worker{Service: s, index: index, wake: make(chan struct{}, 1)}
	w.reset()
	return w
}

// reset replaces the empty maps, because Go maps never release memory.
func (w *worker) reset() {
	w.rooms, w.people = map[presence.UserID]*room{}, map[presence.UserID]*person{}
	w.unsynced, w.unsettled = map[*room]struct{}{}, map[*room]struct{}{}
	w.newcomers = newcomers{visits: map[*visit]time.Time{}}
	w.tenants, w.framer = map[presence.TenantID]*tenant{}, framer{steps: map[step]*Frame{}}
}

// post changes the inbox. It may be called from any goroutine.
func (w *worker) post(add func(*inbox)) {
	w.mu.Lock()
	add(&w.inbox)
	w.mu.Unlock()
	signal(w.wake)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // a signal is already pending
	}
}

func (w *worker) postNews(room presence.UserID, m *messages.RoomNews) {
	w.post(func(in *inbox) {
		if len(in.news) < maxNews {
			in.news = append(in.news, news{room, m})
		} else {
			w.env.Metrics.Dropped.Inc()
		}
	})
}

// run is the worker's goroutine. It ticks only while it has rooms.
func (w *worker) run(ctx context.Context) {
	var ticks <-chan time.Time
	for {
		select {
		case <-w.wake:
		case <-ticks:
			ticks = wheel.Tick(tickEvery)
			w.onTick(w.env.Now())
		case <-w.newcomers.alarm:
			w.newcomers.onAlarm(w.env.Now())
		case <-ctx.Done():
			return
		}
		w.takeInbox(w.env.Now()) // also after a tick, which select may prefer several times while there is a backlog
		w.finishTurn(w.env.Now())
		if len(w.rooms) > 0 && ticks == nil {
			ticks = wheel.Tick(tickEvery)
		} else if len(w.rooms) == 0 && ticks != nil {
			ticks = nil
			w.reset()
			w.report()
		}
	}
}

func (w *worker) takeInbox(now time.Time) {
	w.mu.Lock()
	in := w.inbox
	w.inbox = inbox{}
	w.mu.Unlock()
	if in.lost != nil {
		w.resync(in.lost, now)
	}
	for u, is := range in.states {
		w.onState(u, is)
	}
	for _, m := range in.news {
		w.onNews(m, now)
	}
	for _, sh := range in.shares {
		sh.takeRequests(now)
	}
	for _, x := range in.readers {
		w.takeReader(x, now)
	}
	for _, q := range in.inquiries {
		q.answer <- w.sightings(q.user)
	}
}

// finishTurn sends the changes to the actors, and some of the frames that are due to the clients.
func (w *worker) finishTurn(now time.Time) {
	w.shedOverdraft(now)
	for _, r := range w.touched {
		if !r.closed && (r.own.seq == 0 || len(r.unsent) > 0) {
			r.send(now)
		}
	}
	w.touched = emptied(w.touched)
	w.updateSlice(now)
}

// emptied returns an empty slice that reuses the memory of s, and keeps none of its elements alive.
func emptied[T any](s []T) []T {
	clear(s)
	return s[:0]
}

func (w *worker) resync(shards *shard.Set, now time.Time) {
	for _, r := range w.rooms {
		r.checkCopies(now)
		if shards.Has(r.shard) {
			r.resync(now.Add(env.RegisterAgainWithin / 2)) // the other members may not have the new table yet
		}
	}
}

func (w *worker) onNews(m news, now time.Time) {
	if r := w.rooms[m.room]; r != nil {
		r.onNews(m.RoomNews, now)
	} else if m.List != nil { // the actor asks whether there is a list, or has missed that the room was closed
		w.tellClosed(mailbox.Address{Kind: mailbox.RoomKind, ID: m.room}, now)
	}
}

func (w *worker) onTick(now time.Time) {
	w.tick++
	if !now.Before(w.checkAt) {
		w.checkAt = now.Add(checkEvery - checkEvery/20) // the tenth tick from now, even if that comes a little early
		for _, r := range w.rooms {
			r.check(now)
		}
		w.findLargest()
		w.report()
	}
	syncs := 0
	for r := range w.unsynced {
		if r.synced {
			delete(w.unsynced, r)
			r.afterSync(now)
		} else if r.syncDue(now) && syncs < syncsPerTick {
			r.send(now)
			syncs++
		}
	}
	for r := range w.unsettled {
		r.onTick()
	}
}

// usage is what a worker holds.
type usage struct {
	rooms, entries, bytes int
	largest               presence.TenantID
	largestBytes          int
}

// report publishes the worker's usage.
func (w *worker) report() {
	u := usage{rooms: len(w.rooms), entries: w.entries, bytes: w.used}
	if w.largest != nil {
		u.largest, u.largestBytes = w.largest.id, w.largest.used
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.env.Metrics.Rooms.Add(float64(u.rooms - w.usage.rooms))
	w.env.Metrics.RoomEntries.Add(float64(u.entries - w.usage.entries))
	w.env.Metrics.RoomBytes.Add(float64(u.bytes - w.usage.bytes))
	w.usage = u
}

// open returns a room, and opens it if necessary. It returns an error if the tenant cannot have so many bytes more, which
// are for a member or for a listener.
func (w *worker) open(tenant presence.TenantID, name string, bytes int, member bool, now time.Time) (*room, error) {
	address := Address(tenant, name)
	if w.rooms[address.ID] == nil {
		bytes += roomBytes
	}
	if !w.makeSpace(tenant, bytes, member, now) {
		return nil, errNodeFull
	}
	r := w.rooms[address.ID]
	if r == nil {
		r = &room{worker: w, name: name, address: address, shard: address.Shard(), copies: map[string]*list{}}
		r.own.entries = map[uint64]*messages.RoomEntry{}
		w.rooms[address.ID], w.unsynced[r], w.touched = r, struct{}{}, append(w.touched, r)
		w.addRoom(r)
	}
	r.usedAt = now
	return r, nil
}

// close closes a room that has no visits and no readers.
func (w *worker) close(r *room, now time.Time) {
	r.removeMissing()
	for gateway := range r.copies {
		r.removeAll(r.dropCopy(gateway, now))
	}
	w.charge(r.tenant, -len(r.departures)*departureBytes)
	r.closed = true
	delete(w.rooms, r.address.ID)
	delete(w.unsynced, r)
	delete(w.unsettled, r)
	w.removeRoom(r)
	w.tellClosed(r.address, now)
}

func (w *worker) tellClosed(a mailbox.Address, now time.Time) {
	w.tell(a, &messages.RoomList{Gateway: w.env.Node.Name, Seq: w.nextNumber(), Closed: true, LossAgeMs: w.history.lossAge(now)})
}

func (w *worker) tell(a mailbox.Address, m *messages.RoomList) {
	if w.env.Node.Tell(a, m) != nil {
		w.env.Metrics.Dropped.Inc() // the actor finds the gap with the next message
	}
}

func (w *worker) nextNumber() uint64 {
	w.number++
	return w.number
}

// stamp returns the cluster's time in microseconds, and never the same twice.
func (w *worker) stamp(now time.Time) int64 {
	w.stamped = max(w.stamped+1, w.env.Latest(now).UnixMicro())
	return w.stamped
}

// lead returns how many microseconds the cluster's clock is ahead of this node's.
func (w *worker) lead(now time.Time) int64 { return w.env.Latest(now).Sub(now).Microseconds() }
