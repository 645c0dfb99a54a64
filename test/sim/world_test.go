package sim

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/test/simnet"
)

const (
	maxNodes    = 6 // up to five, and one that joins
	numPeople   = 24
	numWatchers = 7

	firstFollower = 5 // the watchers from here on follow the room by HTTP
)

// world is one seed's cluster with its clients.
type world struct {
	dir      string
	dice     dice // only for the goroutine that plays the faults
	net      *simnet.Net
	timeline *timeline
	tenant   *tenant
	servers  []*member // the gateways that clients know
	people   [numPeople]*person
	watchers [numWatchers]*watcher
	machines atomic.Uint32         // the number of clients' addresses in use
	proxy    atomic.Pointer[proxy] // nil without a planted fault
	resting  atomic.Bool           // nobody begins a change, since that would repair a wrong view

	mu      sync.Mutex // also guards the fields of nodes and clients that change; never held while time passes
	nodes   [maxNodes]*member
	settled time.Duration             // when the cluster must have recovered from all events so far
	copies  [numPeople][maxNodes]bool // who stored each person when the last partition began
	history history
}

func newWorld(seed uint64, dir string, change func(dice, *plan)) *world {
	time.Sleep(time.Until(time.Date(2027, 1, 4, 9, 0, 0, 0, time.UTC))) // versions cannot express synctest's year 2000
	w := &world{dir: dir, net: simnet.New(seed), timeline: newTimeline(seed), tenant: newTenant()}
	w.dice = dice{rand.New(rand.NewPCG(seed, 1))}
	p := choosePlan(w.dice)
	if change != nil {
		change(w.dice, &p)
	}
	w.history = history{grace: p.grace, writes: map[element][]*write{}}
	w.planNodes(p)
	for i := range w.people {
		w.people[i] = w.newPerson(i)
	}
	for i := range w.watchers {
		w.watchers[i] = w.newWatcher(i)
	}
	return w
}

// open starts the nodes and the clients.
func (w *world) open() {
	go w.record()
	w.timeline.add(everybody, "the grace is %v", w.history.grace)
	for _, m := range w.members() {
		w.start(m)
	}
	time.Sleep(5 * time.Second)
	w.setUpTenant()
	for _, x := range w.watchers {
		if x.follows() {
			x.openFollower()
		} else {
			x.open()
		}
		go x.roam()
		go x.audit()
	}
	for _, p := range w.people {
		go p.live()
	}
}

// play strikes with a fault once, or if it may repeat, sometimes twice.
func (w *world) play(f fault, mayRepeat bool) {
	w.open()
	for _, i := range glancingWatchers {
		go w.watchers[i].changeAttention(w.dice.split())
	}
	go w.probeRoom()
	go w.changeGroup(w.dice.split())
	if w.dice.oneIn(2) {
		go w.changePolicy(w.dice.split())
	}
	customer := w.newCustomer()
	rounds := 1
	if w.dice.oneIn(3) && mayRepeat {
		rounds++
	}
	for round := range rounds {
		w.resting.Store(false)
		w.dice.sleep(15, 35)
		w.timeline.add(everybody, "== the fault %q begins", f.name)
		if round == 0 {
			go customer.leave(w.dice.split())
		}
		f.play(w)
		w.timeline.add(everybody, "== the fault has ended")
		w.dice.sleep(0, 3)
		w.resting.Store(true)
		if round == rounds-1 && w.history.grace <= recovery {
			// No event can excuse this departure. With a long grace it would make the seed much longer.
			time.AfterFunc(dropping+lag, func() { w.people[numSteady-1].leave(closes) })
		}
		time.Sleep(recovery + 2*auditEvery)
	}
	customer.inspect()
	w.awaitAgreement()
}

// awaitAgreement waits until every watcher has passed an audit and shows no departed device, or until that is long overdue.
func (w *world) awaitAgreement() {
	for range (w.history.grace + 2*heartbeat + 2*time.Minute) / time.Second {
		agreed := true
		for _, p := range w.people {
			agreed = agreed && !p.lingers()
		}
		for _, x := range w.watchers {
			agreed = agreed && x.passed.Load()
		}
		if agreed {
			return
		}
		time.Sleep(time.Second)
	}
}

// record adds a moment to the history at every tick.
func (w *world) record() {
	for ; ; time.Sleep(tick) {
		w.locked(func() {
			m := moment{}
			for i, n := range w.nodes {
				m.nodes[i] = nodeState{runs: n.running, side: n.side, unplugged: !w.net.Reaches(n.ip, n.ip), stores: n.stores(), gateway: n.gateway()}
			}
			for i, p := range w.people {
				m.devices[i], m.said[i] = p.connection(), p.statement
			}
			if m.divided() {
				m.strand(&w.copies)
			}
			for i, x := range w.watchers {
				m.watchers[i] = x.terminal.connection()
			}
			w.history.moments = append(w.history.moments, m)
		})
	}
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) now() time.Duration { return w.timeline.now() }

// disturb notes an event of the cluster, after which views have time to recover.
func (w *world) disturb(format string, args ...any) {
	w.locked(func() {
		w.history.events = append(w.history.events, w.now())
		w.settled = w.now() + recovery
	})
	w.timeline.add(everybody, "== %s", fmt.Sprintf(format, args...))
}

// awaitTurn sleeps for a number of seconds in the given range, and again while the world rests.
func (w *world) awaitTurn(d dice, from, to float64) {
	for d.sleep(from, to); w.resting.Load(); {
		d.sleep(from, to)
	}
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

// dice makes the choices of one goroutine.
type dice struct{ *rand.Rand }

func (d dice) split() dice      { return dice{rand.New(rand.NewPCG(d.Uint64(), d.Uint64()))} }
func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

// sleep sleeps for a number of seconds in the given range.
func (d dice) sleep(from, to float64) {
	time.Sleep(time.Duration((from + d.Float64()*(to-from)) * float64(time.Second)))
}

func pick[T any](d dice, from ...T) T { return from[d.IntN(len(from))] }

func shuffled[T any](d dice, list []T) (result []T) {
	for _, i := range d.Perm(len(list)) {
		result = append(result, list[i])
	}
	return result
}
