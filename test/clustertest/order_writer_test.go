package clustertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"time"

	"rollcall/client"
	"rollcall/test/testkit"
)

const (
	minPatience  = 500 * time.Millisecond
	maxPatience  = 3 * time.Second
	lastPatience = 6 * time.Second  // of a write that must succeed: above the node's own bound
	sdkPatience  = 20 * time.Second // longer than the SDK waits before it turns to another node by itself
	maxTries     = 4                // of one step, for a writer that retries
)

// Values are numbered from 1. These two have a meaning of their own.
const (
	cleared = 0  // takes the value away: a clear, an unblock, a lift, an erasure, a bye
	touched = -1 // an activity frame, which leaves the value as it is
)

// orderStep is a value that a writer wants to write.
type orderStep struct {
	value  int
	beside int           // is written at another node at the same moment; zero: none is
	wait   time.Duration // before it
	move   bool          // to another node before it
}

// orderWriter is the only writer of one value, and takes one step at a time.
type orderWriter struct {
	kind     *valueKind
	role     string // how it differs from others of its kind, for findings
	round    orderFaultKind
	user     int
	tenant   string
	token    string
	shared   *orderRun // only its constant fields may be used
	random   *rand.Rand
	http     *http.Client
	nodes    []*node
	at       *node // gets the next write
	patience time.Duration
	retries  bool
	lingers  bool // a request that it has given up stays open, as behind a proxy
	first    int  // the value before the fault
	steps    []orderStep
	stop     func() // ends its goroutine; nil: it has none

	// The state that kinds keep between writes.
	state        int    // the device's last state
	wish         object // further fields of its hellos
	socket       *orderSocket
	etag         string
	subscription string
	ids          rowIDs
	api          *client.API
	client       *client.Client

	mu         sync.Mutex
	written    time.Time // when the latest request was written to its connection
	reached    string    // the name of the node that got the last request, which an SDK chooses by itself
	history    []attempt
	hellos     []attempt // of its sockets
	superseded []supersession
}

func (o *orderRound) newWriter(kind *valueKind, user int, first *node) *orderWriter {
	random := rand.New(rand.NewPCG(o.plan.seed, 3+uint64(len(o.writers))))
	w := &orderWriter{
		kind: kind, round: o.fault.kind, user: user, tenant: orderTenant, shared: o.orderRun, random: random, nodes: o.nodes, at: first,
		patience: between(random, minPatience, maxPatience), retries: random.IntN(3) > 0,
	}
	switch {
	case kind.sdk && o.fault.length > sdkPatience-time.Second && random.IntN(2) == 0:
		w.patience = sdkPatience
	case random.IntN(2) == 0: // so that short pauses outlast some writers too
		w.patience = between(random, minPatience, time.Second)
	}
	w.lingers = kind.rowWrites != nil && random.IntN(2) == 0
	w.http = &http.Client{Transport: &tracedTransport{writer: w}}
	w.token = o.cluster.issuer.userToken(w.tenant, user)
	w.first, w.steps = kind.script(random)
	o.writers = append(o.writers, w)
	return w
}

// double returns a writer that can read and write the same value with another client. It has no history and no steps.
func (w *orderWriter) double(h *http.Client) *orderWriter {
	return &orderWriter{
		kind: w.kind, user: w.user, tenant: w.tenant, token: w.token, subscription: w.subscription, ids: w.ids, shared: w.shared, http: h,
	}
}

// tracedTransport tells a writer which node its requests go to.
type tracedTransport struct {
	http.Transport
	writer *orderWriter
}

func (t *tracedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := t.writer
	w.reach(w.shared.cluster.nameOf("http://" + net.JoinHostPort(r.URL.Hostname(), fmt.Sprint(clientPort))))
	if w.lingers {
		return t.linger(r)
	}
	return t.send(r.Context(), r)
}

// send notes when the request is written, which on a busy machine can be long after its attempt began.
func (t *tracedTransport) send(ctx context.Context, r *http.Request) (*http.Response, error) {
	trace := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) {
		t.writer.mu.Lock()
		defer t.writer.mu.Unlock()
		t.writer.written = time.Now()
	}}
	return t.Transport.RoundTrip(r.WithContext(httptrace.WithClientTrace(ctx, trace)))
}

// linger returns when the request's context ends, but keeps the connection until the node answers or the run ends.
func (t *tracedTransport) linger(r *http.Request) (*http.Response, error) {
	type result struct {
		answer *http.Response
		err    error
	}
	run, results := t.writer.shared, make(chan result)
	run.wg.Go(func() {
		answer, err := t.send(run.ctx, r)
		select {
		case results <- result{answer, err}:
		case <-r.Context().Done():
			if err == nil {
				_ = answer.Body.Close() // nobody waits for it
			}
		}
	})
	select {
	case got := <-results:
		return got.answer, got.err
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func (w *orderWriter) reach(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reached = node
}

func (w *orderWriter) String() string { return fmt.Sprintf("%s of user %d", w.kind.name, w.user) }

// prepare writes the first value while there is no fault.
func (w *orderWriter) prepare() error {
	err := testkit.Poll(maxWait, func() error {
		ctx, cancel := context.WithTimeout(w.shared.ctx, maxWait)
		defer cancel()
		if w.kind.prepare != nil {
			if err := w.kind.prepare(ctx, w); err != nil {
				return err
			}
		}
		return w.write(ctx, w.first, maxWait)
	})
	if err != nil {
		return fmt.Errorf("%s: %w", w, err)
	}
	return nil
}

// arm is the last thing before the fault. Some writers then have a connection and some do not.
func (w *orderWriter) arm() error {
	if w.kind.silent {
		return w.dialSilently()
	}
	if w.role == "" && w.random.IntN(2) == 0 {
		w.http.CloseIdleConnections()
	}
	return nil
}

// run takes the writer's steps.
func (w *orderWriter) run(ctx context.Context) {
	tries := 1
	if w.retries {
		tries = maxTries
	}
	for i, s := range w.steps {
		pause(ctx, s.wait)
		if s.move {
			w.move()
		}
		if s.beside != 0 {
			w.writeAtOnce(ctx, s.value, s.beside)
			continue
		}
		done := w.try(ctx, s.value, tries, w.patience)
		if !done && w.kind.leased && i == len(w.steps)-1 { // or the state would end with its lease
			w.try(ctx, s.value, int(maxWait/pollEvery), lastPatience)
		}
	}
}

// try writes a value until it is acknowledged, mostly at another node each time, and reports whether it was.
func (w *orderWriter) try(ctx context.Context, value, tries int, patience time.Duration) bool {
	for ; tries > 0 && ctx.Err() == nil; tries-- {
		began := time.Now()
		var err error
		if w.kind.leased && value <= cleared && !w.socket.open() { // on a new connection a device says its state first
			err = w.write(ctx, w.state, patience)
		}
		if err == nil && w.write(ctx, value, patience) == nil {
			return true
		}
		pause(ctx, between(w.random, pollEvery, 3*pollEvery)-time.Since(began)) // after a try that has failed at once
		if w.random.IntN(8) > 0 {
			w.move()
		}
	}
	return false
}

// writeAtOnce sends one value to the writer's node and the other to another node, and repeats neither.
func (w *orderWriter) writeAtOnce(ctx context.Context, value, beside int) {
	second := w.double(&http.Client{})
	second.at, second.http.Transport = w.elsewhere(), &tracedTransport{writer: second}
	defer second.close()
	var wg sync.WaitGroup
	wg.Go(func() { _ = second.write(ctx, beside, w.patience) }) // the history has the outcome
	_ = w.write(ctx, value, w.patience)
	wg.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history = append(w.history, second.history...)
	slices.SortStableFunc(w.history, func(a, b attempt) int { return a.sent.Compare(b.sent) })
}

// move turns to another node.
func (w *orderWriter) move() {
	if n := w.elsewhere(); n != w.at {
		w.at = n
		w.hangUp()
	}
}

// elsewhere returns another of the writer's nodes than the current one, if there is any.
func (w *orderWriter) elsewhere() *node {
	others := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n == w.at })
	if len(others) == 0 {
		return w.at
	}
	return others[w.random.IntN(len(others))]
}

// write sends a value once and records what came of it. A request whose time ends has its connection closed, unless
// the writer lingers.
func (w *orderWriter) write(ctx context.Context, value int, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if value > cleared {
		w.state = value
	}
	a := attempt{value: w.kind.shows(w, value), sent: time.Now(), what: w.kind.verb(value)}
	err := w.kind.write(ctx, w, value)
	a = a.endedWith(err)
	w.mu.Lock()
	defer w.mu.Unlock()
	a.node, a.delay = w.reached, max(w.written.Sub(a.sent), 0)
	w.history = append(w.history, a)
	return err
}

// endedWith returns the attempt with the outcome that err stands for.
func (a attempt) endedWith(err error) attempt {
	a.ended, a.outcome = time.Now(), outcomeOf(err)
	if err != nil {
		a.answer = brief(err)
	}
	return a
}

// errNotSent marks a failure that came before the write itself was sent.
var errNotSent = errors.New("not sent")

func notSent(err error) error { return fmt.Errorf("%w: %s", errNotSent, brief(err)) }

// outcomeOf takes only an answer of 4xx for a refusal. After a 5xx a copy of the write may be stored.
func outcomeOf(err error) outcome {
	var r *refusal
	switch {
	case err == nil:
		return acknowledgedWrite
	case errors.Is(err, errNotSent), errors.As(err, &r) && r.status/100 == 4:
		return refusedWrite
	}
	return unansweredWrite
}

func brief(err error) string {
	var o *net.OpError
	switch {
	case errors.Is(err, errNotSent):
		return err.Error()
	case errors.Is(err, context.DeadlineExceeded):
		return "given up"
	case errors.As(err, &o):
		return o.Err.Error()
	}
	return err.Error()
}

// attempts returns a copy of the history.
func (w *orderWriter) attempts() []attempt {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.history)
}

// close ends the writer's goroutine and connections. It may be called again.
func (w *orderWriter) close() {
	if w.stop != nil {
		w.stop()
	}
	w.hangUp()
	if w.client != nil {
		_ = w.client.Close() // its node may be gone
		w.client = nil
	}
	w.http.CloseIdleConnections()
}
