package webhooks

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/actors"
	"rollcall/gateway/usage"
	"rollcall/panics"
	"rollcall/presence"
)

// Config of Notifier. All but Hosts and Near are required.
type Config struct {
	Actors     *actors.System
	Hosts      []string      // of receivers whose addresses need not be public
	Near       bool          // loopback addresses may be called, by plain http too: development mode
	Usage      *usage.Ledger // nil: deliveries are not ranked
	Panics     *panics.Log
	Log        *slog.Logger
	Now        func() time.Time
	Registerer prometheus.Registerer
	// UserNames finds the names by which a resource calls users. Without it notifications have ids alone.
	UserNames func(tenant presence.TenantID, resource string) map[presence.UserID]string
}

// Notifier calls the receivers of the subscriptions that this node has. It is safe for concurrent use.
type Notifier struct {
	actors    *actors.System
	addresses addressPolicy
	client    *http.Client
	slots     callSlots
	usage     *usage.Ledger
	panics    *panics.Log
	log       *slog.Logger
	now       func() time.Time
	metrics   *metrics
	userNames func(presence.TenantID, string) map[presence.UserID]string

	running context.Context
	stop    context.CancelFunc
	wg      sync.WaitGroup

	mu            sync.Mutex
	closed        bool
	subscriptions map[actors.EndpointKey]*subscription
}

// New takes over the subscriptions that the actors have, and will have.
func New(c Config) *Notifier {
	n := &Notifier{
		actors: c.Actors, addresses: addressPolicy{near: c.Near}, panics: c.Panics, log: c.Log, now: c.Now, metrics: newMetrics(c.Registerer),
		subscriptions: map[actors.EndpointKey]*subscription{}, usage: c.Usage, userNames: c.UserNames,
	}
	for _, host := range c.Hosts {
		n.addresses.hosts = append(n.addresses.hosts, strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), ".")))
	}
	n.client = &http.Client{
		Transport:     n.addresses.transport(),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	n.slots.init()
	n.running, n.stop = context.WithCancel(context.Background())
	c.Actors.HostSubscriptions(actors.SubscriptionHost{Take: n.take, Release: n.release})
	return n
}

// Close lets the calls under way end, which takes callTime at most, and begins none.
// Unacknowledged changes are sent by the node that has the subscription next.
func (n *Notifier) Close() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.stop()
	n.wg.Wait()
	n.client.CloseIdleConnections()
}

// take begins to tell of a subscription, or goes on with what has changed of it.
func (n *Notifier) take(s actors.HostedSubscription) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return
	}
	k := n.subscriptions[s.Key]
	if k == nil && s.Value != nil {
		k = newSubscription(n, s)
		n.subscriptions[s.Key] = k
		n.wg.Go(func() {
			defer n.forget(k) // the next who asks for it begins anew
			defer k.end()
			defer n.panics.One("a subscription")
			k.run()
		})
		return
	}
	if k != nil && s.Stamp.Compare(k.latest.Stamp) >= 0 {
		k.latest, k.taken = s, true
		select {
		case k.changed <- struct{}{}:
		default: // it will look
		}
	}
}

// release ends the calls for a subscription that another node tells of from here on. done
// is called when none is under way.
func (n *Notifier) release(key actors.EndpointKey, done func([]presence.Known)) {
	n.mu.Lock()
	k := n.subscriptions[key]
	if k != nil {
		k.released, k.taken = append(k.released, done), false
	}
	n.mu.Unlock()
	if k == nil {
		done(nil)
		return
	}
	k.end()
}

// current is a subscription as it is stored now.
func (n *Notifier) current(k *subscription) *actors.HostedSubscription {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := k.latest
	return &s
}

// leave lets a subscription end, unless the node was given its subscription once more meanwhile.
func (n *Notifier) leave(k *subscription) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if k.taken && k.latest.Value != nil {
		k.taken = false
		return false
	}
	delete(n.subscriptions, k.key)
	return true
}

// forget tells the nodes that wait for the end of a subscription here what its receiver knows. A
// subscription that has come back meanwhile begins anew.
func (n *Notifier) forget(k *subscription) {
	n.mu.Lock()
	if n.subscriptions[k.key] == k {
		delete(n.subscriptions, k.key)
	}
	released, latest, back := k.released, k.latest, len(k.released) > 0 && k.taken
	n.mu.Unlock()
	for _, done := range released {
		done(k.allKnown())
	}
	if back {
		latest.Fresh = false
		n.take(latest)
	}
}

// metrics of all receivers together.
type metrics struct {
	sent, failed          prometheus.Counter
	waiting, subscription prometheus.Gauge
	failing               prometheus.Gauge
}

func newMetrics(r prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: "rollcall", Name: name, Help: help})
		r.MustRegister(c)
		return c
	}
	gauge := func(name, help string) prometheus.Gauge {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Namespace: "rollcall", Name: name, Help: help})
		r.MustRegister(g)
		return g
	}
	return &metrics{
		sent:         counter("notifications_sent_total", "Change notifications that receivers of subscriptions have taken."),
		failed:       counter("notification_calls_failed_total", "Calls to receivers that were not answered with 2xx: they are repeated."),
		waiting:      gauge("notifications_waiting", "Change notifications that are under way, or that wait for their next call."),
		subscription: gauge("notification_subscriptions", "Subscriptions whose receivers this node calls."),
		failing:      gauge("notification_subscriptions_failing", "Subscriptions whose receivers have failed three or more calls in a row."),
	}
}
