package run

import (
	"math/rand/v2"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"rollcall/client/connstate"
	"rollcall/internal/clientrules"
	"rollcall/internal/wheel"
	"rollcall/load/measure"
	"rollcall/load/socket"
	"rollcall/messages"
)

// redirection is a node's request to connect to another one after a delay.
type redirection struct {
	target int32
	delay  time.Duration
}

// router chooses the node and the source address of each connection. It refers to nodes by index.
type router struct {
	targets   []socket.Target
	sources   []netip.Addr
	redirects redirectTargets
}

// target returns the node with the given index. Indexes beyond the configured targets are addresses from redirects.
func (r *router) target(aim int32) socket.Target {
	if n := int32(len(r.targets)); aim >= n {
		return r.redirects.at(int(aim - n))
	}
	return r.targets[aim]
}

// nextTarget returns the target to try after a failed attempt, in round-robin order.
func (r *router) nextTarget(aim int32) int32 { return (aim + 1) % int32(len(r.targets)) }

// otherTarget returns the target to try after a lost connection. It depends on the device, so that a failed node's
// devices spread over all other nodes.
func (r *router) otherTarget(aim, device int32) int32 {
	n := int32(len(r.targets))
	if n < 2 {
		return 0
	}
	return (aim + 1 + device/n%(n-1)) % n
}

func (r *router) source(device int32) netip.Addr {
	if len(r.sources) == 0 {
		return netip.Addr{}
	}
	// Devices are dealt to the targets in turn, so divide first to give each target all source addresses.
	return r.sources[int(device)/len(r.targets)%len(r.sources)]
}

// redirectTargets holds the addresses that nodes have redirected to and that are not among the configured targets.
type redirectTargets struct {
	mu      sync.Mutex
	targets []socket.Target
}

// maxRedirects limits redirectTargets, so that a faulty node cannot make it grow without bound.
const maxRedirects = 100

func (e *redirectTargets) at(i int) socket.Target {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.targets[i]
}

// add returns the index of t, and appends t if it is new. It returns false if the list is full.
func (e *redirectTargets) add(t socket.Target) (int, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.targets {
		if e.targets[i].URL == t.URL {
			return i, true
		}
	}
	if len(e.targets) == maxRedirects {
		return 0, false
	}
	e.targets = append(e.targets, t)
	return len(e.targets) - 1, true
}

// targetOf returns the target index for a redirect to url. It returns false if the URL is invalid, downgrades from
// HTTPS, or exceeds maxRedirects.
func (r *router) targetOf(url string, from socket.Target) (int32, bool) {
	url = strings.TrimRight(url, "/")
	for i := range r.targets {
		if r.targets[i].URL == url {
			return int32(i), true
		}
	}
	t, err := socket.ParseTarget(url, nil)
	if err != nil || strings.HasPrefix(from.URL, "https:") && !strings.HasPrefix(url, "https:") {
		return 0, false
	}
	i, ok := r.redirects.add(t)
	return int32(i + len(r.targets)), ok
}

// nextPlace returns the part of the next WebSocket's path that a load balancer hashes; c.mu is held.
func (c *client) nextPlace() string {
	if c.place == nil {
		c.place = new(connstate.PlaceSeeker)
	}
	if cfg := &c.run.cfg; cfg.Scenario.Clients.ByTeam {
		return clientrules.PlacePrefix + strconv.Itoa(int(c.user)/max(cfg.People.Config.Team, 1))
	}
	return c.place.Path()
}

// redirection converts the notice of a closing node. If the notice has no usable address, the device keeps its target.
func (r *router) redirection(n *messages.Notice, aim int32, from socket.Target) *redirection {
	h := &redirection{target: aim, delay: connstate.MoveDelay(n)}
	if aim, ok := r.targetOf(n.Url, from); ok && n.Url != "" {
		h.target = aim
	}
	return h
}

// readEnded handles the end of a connection, and follows the redirection h if the node sent one. c.mu must be held.
func (c *client) readEnded(l transport, err error, h *redirection) {
	if h != nil && c.run.ctx.Err() == nil {
		c.redirect(h)
		return
	}
	c.connectionEnded(l, code(err), retryAfter(err))
}

// renew refreshes the tokens of the connections queued in r.renewals, until the run ends.
func (r *Run) renew() {
	for {
		select {
		case w := <-r.renewals:
			r.renewed(w)
		case <-r.ctx.Done():
			return
		}
	}
}

func (r *Run) renewed(w *socketTransport) {
	c := w.client
	token, err := r.cfg.Identity.Token(r.ctx, c.user)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.transport != transport(w):
	case err != nil:
		r.recorder.Deny(measure.Denied, "no_new_token") // the connection will end when the old token expires
	default:
		w.send(&messages.ClientFrame{Id: tokenID, Frame: &messages.ClientFrame_Token{Token: &messages.TokenRefresh{Token: token}}})
	}
}

// retryable holds the error codes after which a request is sent again, because its outcome is unknown or the cause is
// temporary.
var retryable = map[string]bool{
	"outcome_unknown": true, "overloaded": true, "moved": true, "min_copies": true, "storage_low": true, "going_away": true,
}

// retry sends a request again on the same connection.
type retry struct {
	id     uint64
	client *client
	line   transport
	timer  wheel.Timer
}

// Fire implements wheel.Target.
func (p *retry) Fire(*wheel.Timer, time.Time) {
	select {
	case p.client.run.retries <- p:
	default: // the queue is full; the next connection resends the request anyway
	}
}

// scheduleRetry resends the request after a random delay, and no sooner than minWait. c.mu must be held.
func (c *client) scheduleRetry(id uint64, minWait time.Duration) {
	if id == watchID { // one retry covers all frames of the watch list
		if c.watchRetry {
			return
		}
		c.watchRetry = true
	}
	p := &retry{id: id, client: c, line: c.transport}
	p.timer.Target = p
	wait := connstate.MinBackoff/2 + time.Duration(rand.Int64N(int64(connstate.MinBackoff/2))) // not seeded: retries depend on the node
	c.run.wheel.Schedule(&p.timer, time.Now().Add(max(wait, minWait)))
}

func (p *retry) do() {
	c := p.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transport == p.line && p.id == watchID {
		c.watchRetry = false
		c.transport.watch()
		return
	}
	if c.transport != p.line || c.stage != ready {
		return
	}
	if p.id == farewellID {
		c.repeatFarewell()
		return
	}
	c.resend()
}

// reduceBackoff forgets failed attempts, the more the longer the current connection has lasted; c.mu is held.
func (c *client) reduceBackoff(now time.Time) {
	if c.stage >= watching {
		c.backoff.Lasted(c.since(c.welcomedAt, now))
	}
}

// retryLater ends the connection or attempt and schedules the next one; c.mu is held.
func (c *client) retryLater(next int32, retryAfter time.Duration) {
	now := time.Now()
	if c.place != nil && c.stage <= helloSent {
		c.place.Failed()
	}
	c.reduceBackoff(now)
	c.disconnect(backingOff)
	c.deferTarget(retryAfter, now)
	wait := c.chooseTarget(next, now) + c.backoff.Wait(rand.N) // not seeded: it depends on the node
	c.run.wheel.Schedule(&c.timer, now.Add(wait))
}

// deferTarget records a Retry-After of the current target; c.mu is held.
func (c *client) deferTarget(retryAfter time.Duration, now time.Time) {
	if retryAfter <= 0 {
		return
	}
	if c.retryAt == nil {
		c.retryAt = new([]moment)
	}
	for len(*c.retryAt) <= int(c.target) {
		*c.retryAt = append(*c.retryAt, 0)
	}
	at := &(*c.retryAt)[c.target]
	*at = max(*at, c.run.moment(now.Add(retryAfter)))
}

// chooseTarget selects the first node, starting at index next, that has no Retry-After in force, or else the one whose
// Retry-After ends first. It returns how long to wait for that node. c.mu must be held.
func (c *client) chooseTarget(next int32, now time.Time) time.Duration {
	remaining := func(target int32) time.Duration {
		if c.retryAt == nil || int(target) >= len(*c.retryAt) {
			return 0
		}
		return max(-c.since((*c.retryAt)[target], now), 0)
	}
	c.target = next
	if c.virtual() {
		return remaining(next)
	}
	for range c.run.cfg.Targets {
		if next = c.run.router.nextTarget(next); remaining(next) < remaining(c.target) {
			c.target = next
		}
	}
	return remaining(c.target)
}
