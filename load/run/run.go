package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"net/http"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/internal/pause"
	"rollcall/internal/wheel"
	"rollcall/load/identity"
	"rollcall/load/measure"
	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/load/socket"
	"rollcall/load/target"
	"rollcall/load/virtual"
)

// Config describes a test and the nodes to run it against.
type Config struct {
	Scenario *scenario.Scenario
	People   *scenario.People
	Identity identity.People
	Targets  []socket.Target
	Virtual  *virtual.Gateway // hosts the devices of virtual users; nil if there are none
	Sources  []netip.Addr     // local addresses for connections, used in turn; if empty, the system chooses
	Admins   []string         // URLs of the nodes' admin listeners; if empty, no server metrics are collected
	// AdminToken authorises the import of the directory that pages watch. It may be empty.
	AdminToken string
	// Fleet holds the nodes, in the order of Targets, if the load tester started them itself. It is required for
	// faults.
	Fleet *target.Fleet
	// Progress is called once a second, from one goroutine. It must not block.
	Progress func(Progress)
	// StartAt is when the load begins. If it is zero, the load begins when all devices are ready.
	StartAt time.Time
	// Barrier, if not nil, replaces StartAt in a test whose parts have a coordinator. It waits until all parts have called
	// it as often, and returns the time at which they go on. It is called before the load and before leaving.
	Barrier func(context.Context) (time.Time, error)
	// SignOut makes the connected devices sign out at the end; see Run.Remaining.
	SignOut bool
}

// Phase is a stage of a run.
type Phase int32

// The phases, in order.
const (
	Connecting Phase = iota
	Load
	Quiet
	Leaving
)

func (p Phase) String() string {
	return [...]string{"connecting", "load", "quiet", "leaving"}[p]
}

// Progress is a snapshot of a running test.
type Progress struct {
	report.Moment
	Phase     Phase
	Elapsed   time.Duration // time spent in this phase
	Length    time.Duration // expected length of this phase
	Connected int
	Devices   int
	Behind    int      // in the Quiet phase: watches that still lack the latest state
	Faults    []string // descriptions of the faults so far
	Last      bool     // this is the final report
}

// Run is one execution of a scenario.
type Run struct {
	cfg         Config
	recorder    *measure.Recorder
	ledger      *measure.Ledger
	began       time.Time
	names       userIndex
	clients     []client        // indexed by device
	versions    []uint64        // the latest version of every watch; see client.versions
	states      []measure.State // the state that belongs to each entry of versions
	wheel       *wheel.Wheel
	dials       chan *client
	acks        chan *client
	renewals    chan *socketTransport
	posts       chan post
	retries     chan *retry
	pingers     chan *pinger
	company     *Company // nil if there are no pages
	crowd       *Crowd   // nil if there are no rooms
	backends    []*backend
	application *application // nil without the section backend
	router      router
	closed      *closedLoop
	arriving    chan struct{} // semaphore for first logins in progress; nil if they are not limited
	ctx         context.Context
	wg          sync.WaitGroup

	phase             atomic.Int32
	connected         atomic.Int32
	behind            atomic.Int64
	virtualDeliveries atomic.Int64 // items delivered to virtual endpoints, not counting resends
	logins            moment       // when the logins began
	loadEnded         atomic.Int64 // the moment at which the load ended, or 0
	waiting           atomic.Int64 // devices whose first login has begun and not ended
	arrivals          atomic.Int64 // devices that have completed their first login
	arrival           atomic.Int64 // the moment at which the latest of these logins completed

	startAt     atomic.Pointer[time.Time] // the result of Config.Barrier
	cpuPerLogin float64                   // the nodes' CPU time in seconds; 0 if it was not measured

	outdated    sync.Map // maps {device, user} to the session's version while it is older than an earlier session's
	settled     bool     // the last wait for outstanding deliveries ended with nothing missing
	lostLooking losses   // what the watchers who look have lacked when that wait went on for the quiet ones
	conflict    conflict
	ramp        ramp
	series      series
	meter       *target.Meter
	faults      faults
}

// wheelTick is the resolution of the timers for acknowledgements and reconnects.
const wheelTick = 10 * time.Millisecond

// connectors is the number of concurrent connection attempts. It is high enough for a reconnect storm to reach the node
// as a storm.
const connectors = 1000

// New prepares a run.
func New(cfg Config) *Run {
	began := time.Now()
	_, pairs := cfg.People.Pairs()
	users := cfg.Identity.Users()[:cfg.People.Config.Users] // any further users never log in
	r := &Run{
		cfg:      cfg,
		recorder: measure.NewRecorder(began),
		ledger:   measure.NewLedger(len(users), began),
		wheel:    wheel.New(wheelTick, 4096),
		began:    began,
		names:    make(userIndex, len(users)),
		router:   router{targets: cfg.Targets, sources: cfg.Sources},
		clients:  make([]client, len(cfg.People.Devices)),
		versions: make([]uint64, pairs),
		states:   make([]measure.State, pairs),
	}
	for n, u := range users {
		r.names[u.MRI] = int32(n)
	}
	at := 0
	for d := range r.clients {
		c := &r.clients[d]
		c.run, c.index, c.user, c.at = r, int32(d), cfg.People.Devices[d].User, uint32(at)
		c.timer.Target = c
		c.target = int32(d % max(len(cfg.Targets), 1))
		at += len(c.list())
	}
	r.openPages()
	r.fillRooms()
	r.placePhones()
	for i, d := range cfg.People.Slow(cfg.Scenario.Slow.Silent + cfg.Scenario.Slow.Stopped) {
		r.clients[d].slow = silent
		if total := cfg.Scenario.Slow.Silent + cfg.Scenario.Slow.Stopped; float64(i%100) < 100*cfg.Scenario.Slow.Stopped/total {
			r.clients[d].slow = stopped
		}
	}
	nodes := max(len(cfg.Targets), cfg.Scenario.Target.Nodes, 1)
	r.faults = faults{run: r, paused: make([]atomic.Bool, nodes), active: make([]atomic.Int32, nodes)}
	var stores []string
	if cfg.Fleet != nil {
		r.faults.nodes, stores = cfg.Fleet.Nodes, cfg.Fleet.Stores()
	}
	r.meter = target.NewMeter(cfg.Admins, stores)
	// Room for every device, so that sending never blocks.
	r.dials = make(chan *client, 2*len(r.clients))
	r.acks = make(chan *client, len(r.clients))
	r.renewals = make(chan *socketTransport, len(r.clients))
	if cfg.Scenario.Connect.SSE > 0 {
		r.posts = make(chan post, 4*len(r.clients)) // a watch, a publish and two acknowledgements per device
	}
	r.retries = make(chan *retry, len(r.clients))
	r.pingers = make(chan *pinger, len(r.clients))
	if n := cfg.Scenario.Connect.InFlight; n > 0 {
		r.arriving = make(chan struct{}, n)
	}
	r.closed = newClosedLoop(r, cfg.Scenario.Activity)
	return r
}

// Do plays the scenario. If ctx ends early, it returns the measurements so far together with the error.
func (r *Run) Do(ctx context.Context) (*report.Outcome, error) {
	ctx, r.conflict.stop = context.WithCancelCause(ctx)
	defer r.conflict.stop(nil)
	var stop context.CancelFunc
	r.ctx, stop = context.WithCancel(context.WithoutCancel(ctx))
	r.wheel.Start(r.ctx)
	for range min(connectors, len(r.clients)) {
		r.wg.Go(r.connect)
	}
	for range 2 {
		r.wg.Go(r.acknowledge)
	}
	r.wg.Go(r.renew)
	if r.cfg.Scenario.Connect.SSE > 0 {
		by := &http.Client{Timeout: dialTime, Transport: &http.Transport{MaxIdleConnsPerHost: posters, MaxConnsPerHost: posters}}
		defer by.CloseIdleConnections()
		for range posters {
			r.wg.Go(func() { r.speak(by) })
		}
	}
	watching, unwatch := context.WithCancel(r.ctx)
	var observers sync.WaitGroup
	observers.Go(func() { r.observe(watching) })
	if len(r.cfg.Scenario.Faults) > 0 || r.cfg.Scenario.Activity.SurgeEnd() > 0 {
		observers.Go(func() { r.faults.watch(watching) })
	}
	observers.Go(func() { r.timeSelf(watching) })
	observers.Go(func() { r.reportInput(watching) })
	observers.Go(func() { r.playRooms(watching) })
	r.series.begin(r, watching)

	err := r.play(ctx)
	o := r.result(err)
	unwatch()
	observers.Wait()
	r.series.wait()
	r.leave(ctx, err == nil)
	stop()
	r.wg.Wait()
	r.application.close()
	r.wheel.Close()
	r.complete(o, err)
	return o, err
}

// play runs the phases of the test in order.
func (r *Run) play(ctx context.Context) error {
	s := r.cfg.Scenario
	logins := r.cfg.People.Logins(s.Connect.Over, s.Activity)
	events := r.cfg.People.Events(s.Activity, s.Disturb, s.Duration)
	if r.cfg.Barrier == nil { // otherwise the coordinator has imported it
		if err := r.importDirectory(ctx); err != nil {
			return err
		}
	}
	if err := r.startBackends(); err != nil {
		return err
	}
	if err := r.startApplication(ctx); err != nil {
		return err
	}
	r.readLiveMemory(ctx, 0)
	r.enter(Connecting)
	r.logins = r.moment(time.Now())
	if !s.Connect.Measured {
		if err := r.logIn(ctx, logins); err != nil {
			return err
		}
	}
	if err := r.cfg.calendars(ctx); err != nil {
		return err
	}
	if r.cfg.Virtual != nil {
		runtime.GC() // collect the logins' garbage now: during the load it would delay the load tester
	}
	if err := r.awaitStart(ctx); err != nil {
		return err
	}
	if s.Activity.Kind == scenario.KindRamp {
		return r.climb(ctx)
	}
	r.startCounting()
	r.enter(Load)
	err := r.load(ctx, logins, events)
	r.series.markEnd()
	r.enter(Quiet)
	if err == nil {
		err = r.settle(ctx)
		r.readLiveMemory(ctx, 1)
	}
	return err
}

// logIn plays the logins that precede the load, and measures what they cost the nodes.
func (r *Run) logIn(ctx context.Context, logins iter.Seq[scenario.Event]) error {
	before := r.readNodes(ctx)
	r.drive(ctx, time.Now(), logins)
	if err := r.gathered(ctx); err != nil {
		return err
	}
	// The nodes also serve the logins of other parts.
	if _, used, err := usageBetween(before, r.readNodes(ctx)); err == nil && !r.cfg.isPart() {
		r.cpuPerLogin = used.CPU / float64(max(r.arrivals.Load(), 1))
	}
	return nil
}

// startCounting begins the measured time before a load. The wait for the nodes' metrics is no part of it.
func (r *Run) startCounting() {
	r.series.markNodes()
	r.series.mark()
}

// countFromNow begins the measured time during a load, which does not wait for the nodes' metrics.
func (r *Run) countFromNow() {
	r.series.mark()
	r.series.markNodes()
}

// readLiveMemory samples the memory of the nodes that the load tester started, after a garbage collection. If a node
// does not respond, the figure is left out.
func (r *Run) readLiveMemory(ctx context.Context, at int) {
	if r.cfg.Fleet == nil {
		return
	}
	sample, err := target.Collected(ctx, r.cfg.Admins)
	if err == nil {
		r.series.setLive(at, sample)
	}
}

func (r *Run) moment(t time.Time) moment { return moment(t.Sub(r.began)) }

func (r *Run) time(m moment) time.Time { return r.began.Add(time.Duration(m)) }

func (r *Run) enter(p Phase) {
	r.series.enter(p)
	if p == Quiet {
		r.loadEnded.Store(int64(r.moment(time.Now())))
	}
	r.phase.Store(int32(p))
}

// gatherTime is how long the logins may make no progress.
const gatherTime = 60 * time.Second

// ErrConnect is returned when some devices did not become ready in time.
var ErrConnect = errors.New("not everybody could connect")

// gathered waits until all logged-in devices are ready, have published their state and have received the others'
// states.
func (r *Run) gathered(ctx context.Context) error {
	least, deadline := math.MaxInt, time.Time{}
	for calm := 0; calm < 4; {
		if err := pause.For(ctx, 250*time.Millisecond); err != nil {
			return err
		}
		absent, unanswered := r.disconnectedDevices(), len(r.unanswered())
		if absent+unanswered == 0 {
			calm++ // four checks in a row give the last states a second to arrive and be acknowledged
			continue
		}
		if calm = 0; absent+unanswered < least {
			least, deadline = absent+unanswered, time.Now().Add(gatherTime)
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%w: %d of %d devices are still not ready after %s without progress, %d publishes are unanswered; errors: %s",
				ErrConnect, absent, len(r.clients), gatherTime, unanswered, listCodes(r.recorder.Codes()))
		}
	}
	return nil
}

// listCodes formats counts by error code, such as "overloaded (1), timeout (2)".
func listCodes(codes map[string]int64) string {
	var all []string
	for _, code := range slices.Sorted(maps.Keys(codes)) {
		all = append(all, fmt.Sprintf("%s (%d)", code, codes[code]))
	}
	text := cmp.Or(strings.Join(all, ", "), "none")
	if codes["too_many_from_address"] > 0 {
		text += "; connect from more addresses with --sources, or raise the nodes' --max-sockets-per-address"
	}
	return text
}

// settle waits until every publish is answered and every watch has the latest state, for at most the scenario's settle
// time. Quiet watchers have a heartbeat more.
func (r *Run) settle(ctx context.Context) error {
	s, began := r.cfg.Scenario, time.Now()
	r.ledger.EndLoad()
	r.lostLooking = losses{}
	if s.Clients.Quiet > 0 {
		var err error
		if r.lostLooking, err = r.awaitWatchers(ctx, lookingWatchers, began.Add(s.LookingSettle())); err != nil {
			return err
		}
	}
	_, err := r.awaitWatchers(ctx, allWatchers, began.Add(s.LongestSettle()))
	return err
}

// awaitWatchers waits until the watchers lack nothing, or until the deadline, and returns what they lack.
func (r *Run) awaitWatchers(ctx context.Context, of watchers, deadline time.Time) (losses, error) {
	r.settled = false
	for {
		began := time.Now()
		unanswered, lost := r.missing(of)
		r.behind.Store(int64(lost.count))
		if began.After(deadline) {
			return lost, nil
		}
		if lost.count == 0 && len(unanswered) == 0 {
			if r.cfg.isPart() { // a part cannot see other parts' publishes in flight, so it waits the full time
				return lost, pause.For(ctx, time.Until(deadline))
			}
			r.settled = true
			return lost, nil
		}
		if err := pause.For(ctx, max(250*time.Millisecond, 4*time.Since(began))); err != nil {
			return lost, err
		}
	}
}
