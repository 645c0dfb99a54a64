package room

import (
	"context"
	"sync"
	"time"

	"rollcall/actors/internal/env"
	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/shard"
)

const (
	// tickEvery is the interval at which changes are sent to the actors and the clients.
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

	rooms     map[presence.UserID]*room // by the ID in their address
	people    map[presence.UserID]*person
	entries   int
	reported  struct{ rooms, entries int } // the worker's part of the metrics
	ruledOut  error                        // the result of checkMembers at the last periodic look
	touched   []*room                      // rooms whose own list has changed since the last call of work
	outgoing  map[*room]struct{}           // rooms with unsent changes, or without the actor's answer
	unsettled map[*room]struct{}           // rooms whose viewers may be due a frame
	frames    map[step]*Frame              // those of the room that is being updated
	unflushed []*share
	tick      int64
	checkAt   time.Time
	number    uint64 // the last id of an entry or number of a list
	stamped   int64  // the last result of stamp
}

// inbox holds what has arrived since the last call of work.
type inbox struct {
	shares  []*share // those whose requests have changed
	news    []news
	states  map[presence.UserID]status
	readers []*reader
	lost    *shard.Set // the shards whose actors may have lost this gateway's lists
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
	w.outgoing, w.unsettled, w.frames = map[*room]struct{}{}, map[*room]struct{}{}, map[step]*Frame{}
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

// run is the worker's goroutine. Its ticker runs only while it has rooms.
func (w *worker) run(ctx context.Context) {
	var ticks <-chan time.Time
	for {
		select {
		case <-w.wake:
			w.work(w.env.Now())
		case <-ticks:
			w.onTick(w.env.Now())
		case <-ctx.Done():
			return
		}
		if len(w.rooms) > 0 && ticks == nil {
			ticks = time.Tick(tickEvery)
		} else if len(w.rooms) == 0 && ticks != nil {
			ticks = nil
			w.reset()
		}
	}
}

// work handles what has arrived. It sends a room's first change within a tick at once, and leaves the others to the tick.
func (w *worker) work(now time.Time) {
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
	for _, r := range w.touched {
		if r.own.seq == 0 || len(r.unsent) > 0 && r.sentTick != w.tick {
			r.send(now)
		}
	}
	w.touched = emptied(w.touched)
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
	} else if m.List != nil { // the message that closed the room may be lost
		w.tellClosed(cluster.Address{Kind: cluster.RoomKind, ID: m.room})
	}
}

// onTick sends the changes to the actors and the frames to the clients.
func (w *worker) onTick(now time.Time) {
	if !now.Before(w.checkAt) {
		w.checkAt = now.Add(checkEvery - checkEvery/20) // the tenth tick from now, even if that comes a little early
		w.ruledOut = w.checkMembers()
		for _, r := range w.rooms {
			r.check(now)
		}
		w.env.Metrics.Rooms.Add(float64(len(w.rooms) - w.reported.rooms))
		w.env.Metrics.RoomEntries.Add(float64(w.entries - w.reported.entries))
		w.reported.rooms, w.reported.entries = len(w.rooms), w.entries
	}
	syncs := 0
	for r := range w.outgoing {
		if r.syncDue(now) {
			if syncs++; syncs > syncsPerTick {
				continue
			}
		}
		if r.syncDue(now) || len(r.unsent) > 0 {
			r.send(now)
		}
		if r.synced {
			delete(w.outgoing, r)
		}
	}
	w.updateAll(now)
	w.touched = emptied(w.touched)
	w.tick++
}

// open returns a room, and opens it if necessary. It returns an error if the gateway can take no further visit.
func (w *worker) open(tenant presence.TenantID, name string, now time.Time) (*room, error) {
	if int(w.used.Load()) >= w.capacity() {
		w.refused.Set(true)
		return nil, errNodeFull
	}
	address := Address(tenant, name)
	r := w.rooms[address.ID]
	if r == nil {
		r = &room{worker: w, name: name, address: address, shard: address.Shard(), visits: map[*visit]struct{}{}, copies: map[string]*list{}}
		r.own.entries = map[uint64]*messages.RoomEntry{}
		w.rooms[address.ID], w.outgoing[r], w.touched = r, struct{}{}, append(w.touched, r)
		w.used.Add(1)
	}
	r.usedAt = now
	return r, nil
}

// close closes a room that has no visits.
func (w *worker) close(r *room, now time.Time) {
	for gateway := range r.copies {
		r.dropCopy(gateway, now)
	}
	delete(w.rooms, r.address.ID)
	delete(w.outgoing, r)
	delete(w.unsettled, r)
	w.used.Add(-1)
	w.tellClosed(r.address)
}

func (w *worker) countEntries(n int) {
	w.entries += n
	w.used.Add(int64(n))
}

func (w *worker) tellClosed(a cluster.Address) {
	w.tell(a, &messages.RoomList{Gateway: w.env.Node.Name, Seq: w.nextNumber(), Closed: true})
}

func (w *worker) tell(a cluster.Address, m *messages.RoomList) {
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

func (w *worker) grace(t presence.TenantID) time.Duration { return w.env.Policies.Of(t).Grace }
