package front

import (
	"cmp"
	"hash/maphash"
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/actors"
	"rollcall/gateway/auth"
	"rollcall/gateway/claimsync"
	"rollcall/gateway/usage"
	"rollcall/gateway/webhooks"
	"rollcall/internal/clientrules"
	"rollcall/internal/limit"
	"rollcall/internal/logging"
	"rollcall/internal/system"
	"rollcall/internal/wheel"
	"rollcall/persistence/table/dirstore"
	"rollcall/presence"
)

// Config configures a Front. Actors, Verifier, Base, Now, Wheel, Log and Registerer are required.
type Config struct {
	Actors     *actors.System
	Webhooks   *webhooks.Notifier // if nil, webhook subscriptions are not available
	Directory  *dirstore.Service  // if nil, every directory is off
	Usage      *usage.Ledger      // if nil, New creates a ledger that is never collected
	Verifier   *auth.Verifier
	SignIns    *claimsync.Recorder // if nil, claims do not fill the directory
	Base       string              // the node's public URL, without a trailing slash
	Now        func() time.Time
	Wheel      *wheel.Wheel
	Log        *slog.Logger
	Registerer prometheus.Registerer
	Limits     Limits
	Origins    []string // origins of other web pages that may call the node, such as https://host
	Proxies    Proxies
	PingAfter  time.Duration // the silence after which active clients are asked to ping; 0 means 5 s

	StoreNames   bool // store the names of users who publish and of their tenants, for the change feed
	PlaceClients bool // send each WebSocket to its tenant's path below Base, which a load balancer hashes

	LogRequests func() bool     // reports whether to log every request; nil means false
	Unreachable func() []string // returns the ids of gateways that recently dropped out of the cluster; may be nil
}

// Limits holds the limits of one node. A zero field selects the default. Limits that a tenant can lower are in its
// policy instead.
type Limits struct {
	Sockets     int        // open sockets and streams; default one for each 64 KiB of memory, and at least 15,000
	PerAddress  int        // connections from one address; default 200
	Handshakes  limit.Rate // rate of new sockets; default 1,000 per second for each CPU
	Queries     limit.Rate // rate of reads by one user; default 10 per second, and ten times that for an application's other requests
	AppReads    int        // users that one application may read in a second, in one tenant; default 65,000
	TenantUsers int        // minimum number of users assumed for a tenant's publish budget; default 100
	Memory      int64      // bytes in use, without garbage, at which new sockets are refused; default 85 % of what the process may use
}

func (l Limits) defaults() Limits {
	if l.Sockets == 0 {
		l.Sockets = system.Sockets(system.Memory())
	}
	if l.PerAddress == 0 {
		l.PerAddress = 200
	}
	if l.Handshakes == (limit.Rate{}) {
		// A CPU can do about twice as many logins. Below this limit the cluster's backlog decides.
		perSecond := 1000 * runtime.GOMAXPROCS(0)
		l.Handshakes = limit.Rate{Count: perSecond, Per: time.Second, Burst: perSecond}
	}
	if l.Queries == (limit.Rate{}) {
		l.Queries = limit.Rate{Count: 10, Per: time.Second, Burst: 10}
	}
	if l.AppReads == 0 {
		l.AppReads = 100 * MaxRead
	}
	if l.TenantUsers == 0 {
		l.TenantUsers = 100
	}
	return l
}

// Front holds the authentication, limits and budgets that all client protocols share. It is safe for concurrent use.
type Front struct {
	Config
	Applications seenApplications // the applications whose tokens this node has accepted

	Conns   *ConnLimiter
	Panics  *logging.Panics // handles panics in connections' goroutines
	seed    maphash.Seed
	callers budgetTable[callerKey, caller]
	tenants budgetTable[presence.TenantID, tenantBudget]
	metrics *counts
	refused *logging.Limited
	pages   atomic.Pointer[pages]
}

// New returns a Front. It does not validate c.
func New(c Config) *Front {
	conns := newConnLimiter(c.Limits, c.Now)
	c.Limits, c.PingAfter = c.Limits.defaults(), cmp.Or(c.PingAfter, clientrules.PingAfter)
	if c.Usage == nil {
		c.Usage = usage.NewLedger(c.Now, c.Actors.EachWatched)
	}
	f := &Front{Config: c, Conns: conns, seed: maphash.MakeSeed(), metrics: newCounts(c.Registerer)}
	f.Panics = logging.NewPanics(c.Log, f.metrics.panics.Inc, nil)
	f.refused = logging.NewLimited(c.Log, c.Now)
	f.SetOrigins(c.Origins)
	f.Conns.refused = func(why Refused) { f.RefuseConnection(why) }
	f.Conns.proxies, f.Conns.usage, f.Conns.postponed = c.Proxies, c.Usage, c.Actors.ExpectLogin
	f.callers.init()
	f.tenants.init()
	return f
}

type counts struct {
	requests, clientRequests           *prometheus.CounterVec
	tokens, tokenRefusals, connections *prometheus.CounterVec
	panics, enumeration                prometheus.Counter
	latency                            *prometheus.HistogramVec
}

func newCounts(r prometheus.Registerer) *counts {
	m := &counts{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "rollcall", Name: "http_requests_total", Help: "HTTP requests by class of status.",
		}, []string{"class"}),
		clientRequests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "rollcall", Name: "http_client_requests_total", Help: "HTTP requests by class of status, without probes, metrics and administration.",
		}, []string{"class"}),
		tokens: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "rollcall", Name: "tokens_refused_total", Help: "Tokens refused, by code.",
		}, []string{"code"}),
		tokenRefusals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "rollcall", Name: "token_refusals_total", Help: "Tokens refused, by the check that failed; the log says what came and what is wanted.",
		}, []string{"reason"}),
		connections: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "rollcall", Name: "connections_refused_total",
			Help: "Connections closed unheard: too many of one address, too few open files; or not accepted for an error.",
		}, []string{"reason"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "rollcall", Name: "http_request_duration_seconds",
			Help:    "Time to answer an HTTP request, by route. For a socket or stream, the time until it is open.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}, []string{"route"}),
		panics: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "rollcall", Name: "http_panics_total", Help: "Requests that ended in a panic: bugs.",
		}),
		enumeration: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "rollcall", Name: "enumeration_refused_total", Help: "Requests for too many different users.",
		}),
	}
	m.requests.WithLabelValues("5xx") // create the series at 0, or an alert would miss its first increase
	m.clientRequests.WithLabelValues("5xx")
	for why := range unheard {
		m.connections.WithLabelValues(string(why))
	}
	for _, reason := range auth.Reasons() {
		m.tokenRefusals.WithLabelValues(string(reason))
	}
	r.MustRegister(m.requests, m.clientRequests, m.tokens, m.tokenRefusals, m.connections, m.panics, m.enumeration, m.latency)
	return m
}
