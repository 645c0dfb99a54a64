package run

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/identity"
	"rollcall/load/measure"
	"rollcall/load/population"
	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/load/socket"
	"rollcall/load/target"
	"rollcall/load/virtual"
	"rollcall/wheel"
)

// Config is a test and where to carry it out.
type Config struct {
	Scenario *scenario.Scenario
	People   *population.People
	Identity identity.People
	Targets  []socket.Target
	Virtual  *virtual.Gateway // hosts the devices of virtual users; nil: there are none
	Sources  []netip.Addr     // of connections, used in turn; none: the system's choice
	Admins   []string         // URLs of the nodes' admin listeners; none: nothing is known of the server
	// Fleet are the nodes that the targets are, in their order, where they are the
	// load tester's own. Faults need it.
	Fleet *target.Fleet
	// Progress is told once a second, from one goroutine. It must not block.
	Progress func(Progress)
	// StartAt is when the load begins; zero: when everybody is there.
	StartAt time.Time
	// SignOut makes the devices that are connected at the end say goodbye; see Run.Remaining.
	SignOut bool
}

// Phase is how far a run has come.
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

// Progress is a run at a moment.
type Progress struct {
	report.Moment
	Phase     Phase
	Elapsed   time.Duration // of the phase
	Length    time.Duration // of the phase, about
	Connected int
	Devices   int
	Behind    int      // of Quiet: pairs that have not arrived yet
	Faults    []string // up to now
	Last      bool     // no more follows
}

// Run is a test under way.
type Run struct {
	cfg       Config
	recorder  *measure.Recorder
	ledger    *measure.Ledger
	began     time.Time
	names     map[string]int32 // users by their MRI
	clients   []client         // by device
	versions  []uint64         // what the devices have, see client.versions
	states    []measure.State  // of these versions
	wheel     *wheel.Wheel
	dials     chan *client
	acks      chan *client
	renewals  chan *socketTransport
	posts     chan post
	retries   chan *retry
	redirects redirectTargets
	closed    *closedLoop
	arriving  chan struct{} // devices on their way for the first time; nil: any number may be
	ctx       context.Context
	wg        sync.WaitGroup

	phase             atomic.Int32
	connected         atomic.Int32
	behind            atomic.Int64
	virtualDeliveries atomic.Int64 // items that virtual endpoints were sent for the first time
	logins            moment       // when the first device was to come
	loadEnded         atomic.Int64 // a moment; 0: not yet
	waiting           atomic.Int64 // devices whose first login has begun and not ended
	arrivals          atomic.Int64 // devices that were there for the first time
	arrival           atomic.Int64 // the moment when the last one was

	outdated sync.Map // by device and user: the version of its session, while an earlier session had a newer one
	settled  bool     // the last settle found nothing missing
	conflict conflict
	ramp     ramp
	series   series
	meter    *target.Meter
	faults   faults
}

// wheelTick is how exact acknowledgements and reconnects are.
const wheelTick = 10 * time.Millisecond

// connectors is how many connections are being made at a time: so many that a node
// feels a storm as one.
const connectors = 1000

// New prepares a run.
func New(cfg Config) *Run {
	began := time.Now()
	_, pairs := cfg.People.Pairs()
	users := cfg.Identity.Users()[:cfg.People.Config.Users] // there may be others, who do not come
	r := &Run{
		cfg:      cfg,
		recorder: measure.NewRecorder(began),
		ledger:   measure.NewLedger(len(users), began),
		wheel:    wheel.New(wheelTick, 4096),
		began:    began,
		names:    make(map[string]int32, len(users)),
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
	for i, d := range cfg.People.Slow(cfg.Scenario.Slow.Silent + cfg.Scenario.Slow.Stopped) {
		r.clients[d].slow = silent
		if total := cfg.Scenario.Slow.Silent + cfg.Scenario.Slow.Stopped; float64(i%100) < 100*cfg.Scenario.Slow.Stopped/total {
			r.clients[d].slow = stopped
		}
	}
	r.faults = faults{run: r, paused: make([]atomic.Bool, max(len(cfg.Targets), 1)), active: make([]atomic.Int32, len(cfg.Targets))}
	var stores []string
	if cfg.Fleet != nil {
		r.faults.nodes, stores = cfg.Fleet.Nodes, cfg.Fleet.Stores()
	}
	r.meter = target.NewMeter(cfg.Admins, stores)
	// Room for every device, so that sending never blocks.
	r.dials = make(chan *client, 2*len(r.clients))
	r.acks = make(chan *client, len(r.clients))
	r.renewals = make(chan *socketTransport, len(r.clients))
	r.posts = make(chan post, 4*len(r.clients)) // a watch, a publish and two acknowledgements of each
	r.retries = make(chan *retry, len(r.clients))
	if n := cfg.Scenario.Connect.InFlight; n > 0 {
		r.arriving = make(chan struct{}, n)
	}
	r.closed = newClosedLoop(r, cfg.Scenario.Activity)
	return r
}

// Do plays the scenario. When ctx ends early, what was measured up to then is the
// outcome, beside the error.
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
	r.series.begin(r, watching)

	err := r.play(ctx)
	o := r.result(err)
	unwatch()
	observers.Wait()
	r.series.wait()
	r.leave(ctx)
	stop()
	r.wg.Wait()
	r.wheel.Close()
	r.complete(o, err)
	return o, err
}

// play goes through the phases.
func (r *Run) play(ctx context.Context) error {
	s := r.cfg.Scenario
	logins := r.cfg.People.Logins(s.Connect.Over, s.Activity)
	events := r.cfg.People.Events(s.Activity, s.Disturb, s.Duration)
	if err := r.awaitLogins(ctx); err != nil {
		return err
	}
	r.readLiveMemory(ctx, 0)
	r.enter(Connecting)
	r.logins = r.moment(time.Now())
	if !s.Connect.Measured {
		r.drive(ctx, time.Now(), logins)
		if err := r.gathered(ctx); err != nil {
			return err
		}
	}
	if err := r.calendars(ctx); err != nil {
		return err
	}
	if r.cfg.Virtual != nil {
		runtime.GC() // the logins' garbage: collecting gigabytes during the load would make the load tester late
	}
	if err := r.awaitStart(ctx); err != nil {
		return err
	}
	if s.Activity.Kind == population.KindRamp {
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

// startCounting forgets what was counted up to now.
func (r *Run) startCounting() {
	r.recorder.Restart(time.Now())
	r.series.mark()
}

// readLiveMemory reads the memory of own nodes without garbage. A node that does not
// answer leaves the figure out.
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

// gatherTime is how long it may take until everybody is there after the last has
// come, at least; where they come over a longer time, as long as that.
const gatherTime = 60 * time.Second

// ErrConnect says that not everybody could connect.
var ErrConnect = errors.New("not everybody could connect")

// gathered waits until all who logged in are there, have shown their state, and
// have seen that of the others.
func (r *Run) gathered(ctx context.Context) error {
	most := max(gatherTime, r.cfg.Scenario.Connect.Over)
	deadline := time.Now().Add(most)
	for calm := 0; calm < 4; {
		if err := pause.For(ctx, 250*time.Millisecond); err != nil {
			return err
		}
		absent := r.disconnectedDevices()
		if absent == 0 && len(r.ledger.Unanswered()) == 0 {
			calm++ // a second, in which the last states arrive and are acknowledged
			continue
		}
		calm = 0
		if time.Now().After(deadline) {
			return fmt.Errorf("%w: %d of %d devices are still not there %s after the last login, %d publishes are not answered, answers were %v",
				ErrConnect, absent, len(r.clients), most, len(r.ledger.Unanswered()), r.recorder.Codes())
		}
	}
	return nil
}

// settle waits until everybody knows the newest, as long as the scenario allows.
func (r *Run) settle(ctx context.Context) error {
	deadline := time.Now().Add(r.cfg.Scenario.Settle)
	r.settled = false
	for {
		began := time.Now()
		unanswered, lost := r.missing()
		r.behind.Store(int64(lost))
		if began.After(deadline) {
			return nil
		}
		if lost == 0 && len(unanswered) == 0 {
			if r.isPart() { // it cannot know what the others have on the way
				return pause.For(ctx, time.Until(deadline))
			}
			r.settled = true
			return nil
		}
		if err := pause.For(ctx, max(250*time.Millisecond, 4*time.Since(began))); err != nil {
			return err
		}
	}
}
