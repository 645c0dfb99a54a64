package run

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	sdk "rollcall/client"
	"rollcall/load/identity"
	"rollcall/load/measure"
	"rollcall/load/scenario"
)

// application plays the section backend of a scenario with the Go SDK. A nil application does nothing.
type application struct {
	run     *Run
	nodes   byTarget
	tenants []*customer // by the number of the tenant
	feeds   []*feed
	calls   []callState // by user; nil without publishes
	queue   chan *pendingRequest
	turn    atomic.Uint32

	mu      sync.Mutex
	waiting map[*pendingRequest]bool // those in the queue or under way
}

// customer is a tenant, which has the users [from, to).
type customer struct {
	id       string
	from, to int32
	apis     []*sdk.API // each begins at the target with its index
}

func (c *customer) has(user int32) bool { return user >= c.from && user < c.to }

type pendingRequest struct {
	pending
	action scenario.Action
	user   int32
}

// callState is a user's call. Each request publishes the newest wish, so the order in which workers take them does not matter.
type callState struct {
	wanted  atomic.Bool
	sending sync.Mutex
}

const (
	// requestsAtOnce is the number of the backend's workers. A request that waits for one is timed from when it was due.
	requestsAtOnce = 128
	// mostQueued limits the requests that wait for a worker.
	mostQueued = 1 << 16
)

// startApplication starts the backend's workers and feeds, which end with the run.
func (r *Run) startApplication(ctx context.Context) error {
	b := r.cfg.Scenario.Backend
	if !b.Used() {
		return nil
	}
	a := &application{run: r, nodes: byTarget{}, queue: make(chan *pendingRequest, mostQueued), waiting: map[*pendingRequest]bool{}}
	r.application = a
	if err := a.findCustomers(); err != nil {
		return err
	}
	if b.Publishes > 0 {
		a.calls = make([]callState, r.cfg.People.Config.Users)
	}
	for range requestsAtOnce {
		r.wg.Go(a.work)
	}
	if b.Feed {
		return a.startFeeds(ctx)
	}
	return nil
}

func (a *application) findCustomers() error {
	r := a.run
	issuer, ok := r.cfg.Identity.(*identity.Issuer)
	if !ok {
		return errNoBackends
	}
	var urls []string
	var dialled atomic.Int32
	for _, t := range r.cfg.Targets {
		urls = append(urls, t.URL)
		a.nodes[t.URL] = t.Transport(requestsAtOnce, func() netip.Addr { return r.router.source(dialled.Add(1)) })
	}
	by := &http.Client{Transport: a.nodes}
	for u, tenant := range r.cfg.People.Tenant {
		if int(tenant) < len(a.tenants) {
			a.tenants[tenant].to++
			continue
		}
		c := &customer{id: issuer.Users()[u].Tenant, from: int32(u), to: int32(u) + 1}
		a.tenants = append(a.tenants, c)
		token := func(context.Context) (string, error) { return issuer.Backend(c.id) }
		for first := range urls {
			api, err := sdk.NewAPI(sdk.Config{Servers: slices.Concat(urls[first:], urls[:first]), Token: token, HTTP: by})
			if err != nil {
				return err
			}
			c.apis = append(c.apis, api)
		}
	}
	return nil
}

// byTarget sends each request through the transport of its target, which it has by URL.
type byTarget map[string]*http.Transport

func (all byTarget) RoundTrip(req *http.Request) (*http.Response, error) {
	for url, t := range all {
		if strings.HasPrefix(req.URL.String(), url+"/") {
			return t.RoundTrip(req)
		}
	}
	return nil, fmt.Errorf("%s is no target of the test", req.URL.Host)
}

func (a *application) close() {
	if a == nil {
		return
	}
	for _, t := range a.nodes {
		t.CloseIdleConnections()
	}
}

// request queues one of the backend's actions. It does not block.
func (a *application) request(action scenario.Action, user int32, due time.Time) {
	q := &pendingRequest{pending{due, measure.Read}, action, user}
	if action == scenario.StartCall || action == scenario.EndCall {
		q.latency = measure.Posted
		a.calls[user].wanted.Store(action == scenario.StartCall)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	select {
	case a.queue <- q:
		a.waiting[q] = true
	default:
		a.run.recorder.Deny(measure.Denied, "backend_queue_full")
	}
}

func (a *application) unanswered() (all []pending) {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for q := range a.waiting {
		all = append(all, q.pending)
	}
	return all
}

// work sends the queued requests until the run ends.
func (a *application) work() {
	for {
		select {
		case q := <-a.queue:
			a.send(q)
		case <-a.run.ctx.Done():
			return
		}
	}
}

func (a *application) send(q *pendingRequest) {
	r := a.run
	c := a.tenants[r.cfg.People.Tenant[q.user]]
	api := c.apis[int(a.turn.Add(1)%uint32(len(c.apis)))]
	var err error
	if q.latency == measure.Posted {
		err = a.publishCall(api, q)
	} else {
		err = a.read(api, c, q)
	}
	if err != nil && r.ctx.Err() == nil {
		r.recorder.Deny(measure.Denied, q.latency.String()+"_"+code(err))
	}
	// A request that has failed counts too, or a node that refuses the slow ones would look fast.
	r.recorder.Record(q.latency, q.user, time.Since(q.due))
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.waiting, q)
}

func (a *application) publishCall(api *sdk.API, q *pendingRequest) error {
	r, state := a.run, &a.calls[q.user]
	state.sending.Lock()
	defer state.sending.Unlock()
	// A call that the load's end leaves running must outlast the test, and one of a killed test should not stay long.
	var source sdk.Source = sdk.Call{Key: "load", Parties: 2, Duration: r.cfg.Scenario.LongestSettle() + time.Minute}
	if state.wanted.Load() {
		r.ledger.Set(q.user, measure.Call, scenario.InACall, q.due)
	} else {
		source = sdk.Cleared{Source: source}
		r.ledger.Clear(q.user, measure.Call, q.due)
	}
	err := persist(r.ctx, func() error {
		version, err := api.Publish(r.ctx, sdk.For{User: r.cfg.Identity.Users()[q.user].MRI, Source: source})
		if err == nil {
			r.ledger.Stored(q.user, uint64(version), q.due)
		}
		return err
	})
	if err != nil {
		r.ledger.Doubt(q.user, measure.Call)
	}
	return err
}

// endCalls ends the calls that are still running, which would show in the next test.
func (a *application) endCalls() {
	if a == nil {
		return
	}
	for u := range a.calls {
		if a.calls[u].wanted.Load() {
			a.request(scenario.EndCall, int32(u), time.Now())
		}
	}
	a.run.await(func() bool { return len(a.unanswered()) == 0 })
}
