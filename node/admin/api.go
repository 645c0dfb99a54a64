// Package admin serves a node's administration: all routes of the admin listener, the health probes, and the
// tenants' routes on the public listener (policy, explain, erase, revoke, company).
//
//	operator ─▶ guarded: may the caller use the route? ─▶ handler ─▶ survey ─▶ localNode of every member
//	                                                         └─▶ actors, store, drain
//
// It owns the admin listener's access rules and the JSON reports. A question about the whole cluster is sent to every
// member, and the report lists each member that did not answer. A write with an unknown parameter is refused. The
// package stores nothing itself and never opens a listener.
package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"rollcall/actors"
	"rollcall/cluster"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/gateway/native"

	"rollcall/directory/ldapsync"
	"rollcall/internal/logging"
	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/web"
)

// Config holds the parts of a node that the API uses.
type Config struct {
	Front    *front.Front // also supplies the actors, the token verifier, the clock and the log
	Clients  Clients
	Store    Store
	Replicas Replicas
	Backups  *LastBackup
	Drain    Drain
	Registry *prometheus.Registry
	Panics   *logging.Panics
	Member   Member
	Monitor  *Monitor
	LDAP     *ldapsync.Syncer // may be nil

	Program string       // the line that --version prints
	Demo    bool         // the development issuer's users can sign in
	PageURL string       // the address of the users' page; empty if the node does not serve it
	Ready   func() error // returns the reason why the node should get no traffic, or nil

	GatewayLoad func() GatewayLoad

	Access        Access
	Settings      func() []SettingReport                      // if nil, GET /admin/v1/config answers 404
	CheckSettings func(context.Context) error                 // reports whether the next start would accept the settings; may be nil
	Reload        func(context.Context) (ReloadReport, error) // if nil, POST /admin/v1/reload answers 404
	RecentLog     func() []json.RawMessage                    // returns the log lines for a diagnosis; may be nil
}

// Clients lists and closes the client connections of a node.
type Clients interface {
	Connections() []native.Connection
	EndRevoked([]native.Connection) (ended int)
	TakeRevoked(concerns func(*auth.Identity) bool) (ended int)
}

// API serves the administration routes of one node.
type API struct {
	config Config
	front  *front.Front
	actors *actors.System
	log    *slog.Logger
	now    func() time.Time

	names    resolver
	view     *clusterView
	surveyor *surveyor
	surveys  *surveyServer
	policies *policies
	backups  *backupRoutes
	purger   *purger
	eraser   *tenantEraser
	health   *healthRoutes
}

// New returns an API and registers its handler for surveys, the questions that an operator's request sends to all
// nodes. Call it before the node joins a cluster.
func New(c Config) *API {
	f := c.Front
	a := &API{
		config: c, front: f, actors: f.Actors, log: f.Log, now: f.Now,
		policies: &policies{front: f}, view: &clusterView{c.Member, f.Actors, f.Now},
	}
	a.names = resolver{f.Verifier, c.Demo, a.hasPresence}
	c.Registry.MustRegister(a.view)
	observeConnectors(c.Registry, f.Actors.Data.Connectors)
	a.surveyor = &surveyor{view: a.view, node: f.Actors.Cluster(), panics: c.Panics}
	local := &localNode{front: f, actors: f.Actors, clients: c.Clients, now: f.Now, id: c.Member.ID, name: c.Member.Profile.Name}
	a.backups = newBackupRoutes(a)
	a.health = &healthRoutes{view: a.view, surveyor: a.surveyor, monitor: c.Monitor, directories: f.Directory, ready: c.Ready, now: f.Now}
	a.eraser = &tenantEraser{view: a.view, store: c.Store, actors: f.Actors, clients: c.Clients, usage: f.Usage, log: f.Log}
	a.purger = &purger{surveyor: a.surveyor, store: c.Store, eraser: a.eraser, actors: f.Actors, log: f.Log}
	topics := surveyTopics(local, a.purger, a.health, a.localDiagnosis)
	topics[metricsTopic] = topic(a.localMetrics)
	topics[gatewayLoadTopic] = topic(a.localGatewayLoad)
	a.surveys = newSurveyServer(a.backups.withTopics(topics), c.Panics)
	cluster.Handle(f.Actors.Cluster(), a.surveys.serve)
	return a
}

// Close stops answering surveys and waits for the answers in progress. It also stops a purge.
func (a *API) Close() {
	a.surveys.close()
	a.backups.sender.Close()
	a.purger.close()
}

// Report returns the cluster as this node sees it.
func (a *API) Report() *ClusterReport { return a.view.report() }

// Handler returns the handler of the admin listener.
func (a *API) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(a.config.Registry, promhttp.HandlerOpts{}))
	a.AddHealthRoutes(mux)
	page := web.AdminHandler()
	mux.Handle("GET /{$}", page)
	mux.Handle("GET /assets/", page)
	mux.Handle("/admin/v1/tenants/", a.policies)
	mux.HandleFunc("GET /v1/time", a.greet)
	mux.HandleFunc("GET /admin/v1/cluster", accepts(a.cluster, "of", "tenant"))
	mux.HandleFunc("GET /admin/v1/members/{member}/metrics", accepts(a.memberMetrics))
	mux.HandleFunc("GET /admin/v1/whoami", accepts(whoami))
	mux.HandleFunc("GET /admin/v1/health", accepts(a.health.serve))
	mux.HandleFunc("GET /admin/v1/explain", accepts(a.explainForOperator, "user", "tenant", "viewer", "at", "if...", "tz", "offsets"))
	mux.HandleFunc("POST /admin/v1/erase", accepts(a.eraseForOperator, "user", "tenant"))
	mux.HandleFunc("POST /admin/v1/purge", accepts(a.purger.serve))
	mux.HandleFunc("POST /admin/v1/drain", accepts(a.drain, "wait", "ifSafe"))
	mux.HandleFunc("POST /admin/v1/forget", accepts(a.forget, "member"))
	mux.HandleFunc("GET /admin/v1/config", accepts(a.settings))
	mux.HandleFunc("POST /admin/v1/reload", accepts(a.reload))
	mux.HandleFunc("POST /admin/v1/token", accepts(a.explainToken, front.WarnedBody))
	mux.HandleFunc("GET /admin/v1/top", accepts(a.top, "by", "minutes", "limit"))
	mux.HandleFunc("GET /admin/v1/diagnose", accepts(a.diagnose, "seconds"))
	mux.HandleFunc("GET /admin/v1/delivery", withQuery(a, a.delivery))
	mux.HandleFunc("GET /admin/v1/devices", withQuery(a, a.devices))
	mux.HandleFunc("GET /admin/v1/connections", withQuery(a, a.listConnections))
	mux.HandleFunc("DELETE /admin/v1/connections", withQuery(a, a.closeConnections))
	mux.HandleFunc("GET /admin/v1/leave", withQuery(a, a.listLeave))
	mux.HandleFunc("PUT /admin/v1/leave", accepts(a.enterLeave, "user", "tenant", front.WarnedBody))
	mux.HandleFunc("DELETE /admin/v1/leave", withQuery(a, a.cancelLeave))
	mux.HandleFunc("GET /admin/v1/revocations", withQuery(a, a.listRevocations))
	mux.HandleFunc("PUT /admin/v1/revocations", withQuery(a, a.revoke))
	mux.HandleFunc("DELETE /admin/v1/revocations", withQuery(a, a.liftRevocation))
	mux.HandleFunc("GET /admin/v1/policy", withQuery(a, showPolicy))
	mux.HandleFunc("PATCH /admin/v1/policy", withQuery(a, changePolicy))
	mux.HandleFunc("GET /admin/v1/keys", withQuery(a, a.listKeys))
	mux.HandleFunc("POST /admin/v1/keys", withQuery(a, a.createKey))
	mux.HandleFunc("DELETE /admin/v1/keys", withQuery(a, a.revokeKey))
	mux.HandleFunc("GET /admin/v1/tenants", accepts(a.listTenants))
	mux.HandleFunc("GET /admin/v1/company", withQuery(a, companyRoutes{a}.show))
	mux.HandleFunc("PATCH /admin/v1/company", accepts(companyRoutes{a}.change, "tenant", front.WarnedBody))
	routeDirectory(mux, a)
	routeConnectors(mux, a)
	a.backups.route(mux)
	store := a.backups.store
	mux.HandleFunc("GET /admin/v1/backup", accepts(a.backups.whole, "part", "of"))
	mux.HandleFunc("GET /admin/v1/check", accepts(store.check))
	mux.HandleFunc("GET /admin/v1/digests", accepts(store.digests))
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return a.guarded(mux)
}

// AddTenantRoutes adds the routes of the public listener, which take a tenant's token and not the admin token.
func (a *API) AddTenantRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /v1/company", accepts(companyRoutes{a}.showToClient))
	mux.HandleFunc("GET /v1/explain", a.explainForClient)
	mux.HandleFunc("DELETE /v1/users/{user}", despiteSuspension(accepts(a.eraseForClient)))
	mux.HandleFunc("POST /v1/users/{user}/withdraw", despiteSuspension(accepts(a.userTokens(a.withdraw), "issuedBefore")))
	mux.HandleFunc("POST /v1/users/{user}/revoke", despiteSuspension(accepts(a.userTokens(a.revokeForClient))))
	mux.HandleFunc("POST /v1/tenant/suspend", a.tenantLife("tenant suspended", a.suspendTenant))
	mux.HandleFunc("POST /v1/tenant/resume", a.tenantLife("tenant resumed", a.resumeTenant))
	mux.HandleFunc("DELETE /v1/tenant", a.tenantLife("tenant erased", a.eraseTenant))
	mux.Handle("/admin/v1/tenants/", a.policies)
}

// AddHealthRoutes adds the liveness and readiness probes, which both listeners serve.
func (a *API) AddHealthRoutes(mux *http.ServeMux) {
	mux.HandleFunc("/livez", live)
	mux.HandleFunc("/readyz", a.ready)
}

// live serves the liveness probe, which succeeds whenever the process can respond.
func live(w http.ResponseWriter, _ *http.Request) {
	front.WriteJSON(w, http.StatusOK, map[string]string{"status": "live"})
}

// ready serves the readiness probe, which succeeds while the node should get traffic.
func (a *API) ready(w http.ResponseWriter, _ *http.Request) {
	if err := a.config.Ready(); err != nil {
		front.WriteJSON(w, http.StatusServiceUnavailable, map[string]string{"status": "not ready", "reason": err.Error()})
		return
	}
	front.WriteJSON(w, http.StatusOK, map[string]string{"status": "ready"})
}

// SettingReport is one item of the response to GET /admin/v1/config.
type SettingReport struct {
	Name   string `json:"name"`
	Value  any    `json:"value"`
	Source string `json:"source"`
}

// ReloadReport is the response to POST /admin/v1/reload. It lists the names of the changed settings.
type ReloadReport struct {
	Applied      []string `json:"applied"`
	NeedsRestart []string `json:"needsRestart"`
}

func (a *API) settings(w http.ResponseWriter, _ *http.Request) {
	if a.config.Settings == nil {
		front.WriteError(w, front.ErrNotFound)
		return
	}
	front.WriteJSON(w, http.StatusOK, a.config.Settings())
}

func (a *API) reload(w http.ResponseWriter, r *http.Request) {
	if a.config.Reload == nil {
		front.WriteError(w, front.ErrNotFound)
		return
	}
	report, err := a.config.Reload(r.Context())
	if err != nil {
		front.WriteError(w, messages.ErrBadRequest.With("nothing was changed:\n"+err.Error()))
		return
	}
	front.WriteJSON(w, http.StatusOK, report)
}

// explainToken serves POST /admin/v1/token.
func (a *API) explainToken(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Token string `json:"token"`
	}
	if err := cmp.Or(front.DecodeJSON(w, r, &body), a.actors.Ready()); err != nil {
		front.WriteError(w, err)
		return
	}
	front.WriteJSON(w, http.StatusOK, a.front.Verifier.Explain(r.Context(), body.Token))
}

// Drain controls the drain of a node.
type Drain interface {
	Begin()
	Status() DrainStatus
	Wait(ctx context.Context, progress func(DrainStatus)) (DrainStatus, error)
}

// DrainStatus is the progress of a drain.
type DrainStatus struct {
	ShardsLeft    int    `json:"shardsLeft"`
	Users         int    `json:"usersHandedOver"`
	EndpointsLeft int    `json:"endpointsLeft"`
	Moved         int    `json:"endpointsMoved"`
	ElapsedMS     int64  `json:"elapsedMs"`
	Done          bool   `json:"done"`            // everything that other nodes can take has moved
	Note          string `json:"note,omitempty"`  // explains why shards remain if no other node can take them
	Error         string `json:"error,omitempty"` // the reason why the drain ended early
}

// switchParameter reads a boolean query parameter that is true if it is present without a value.
func switchParameter(r *http.Request, name string) (bool, error) {
	on, err := parse.Bool(cmp.Or(r.URL.Query().Get(name), "true"))
	if err != nil {
		return false, messages.ErrBadRequest.With(name + ": " + err.Error())
	}
	return on && r.URL.Query().Has(name), nil
}

// drainWrite is the timeout for writing one line of a drain's progress.
const drainWrite = 5 * time.Second

func (a *API) drainIfSafe(ctx context.Context) error {
	if check := a.config.CheckSettings; check != nil {
		if err := check(ctx); err != nil {
			return errUnsafeDrain("It would not start again with its present configuration: " + err.Error())
		}
	}
	return a.health.drainIfSafe(ctx, a.config.Drain)
}

// drain serves POST /admin/v1/drain. With ?wait it streams one DrainStatus per second, as lines of JSON, until the
// drain is over. Without it, it returns the current status. The drain continues if the caller disconnects. With ?ifSafe
// it refuses a drain that would put the cluster at risk.
func (a *API) drain(w http.ResponseWriter, r *http.Request) {
	wait, errWait := switchParameter(r, "wait")
	ifSafe, errSafe := switchParameter(r, "ifSafe")
	err := cmp.Or(errWait, errSafe)
	if err == nil && ifSafe {
		err = a.drainIfSafe(r.Context())
	}
	if err != nil {
		front.WriteError(w, err)
		return
	}
	a.config.Drain.Begin()
	if !wait {
		front.WriteJSON(w, http.StatusAccepted, a.config.Drain.Status())
		return
	}
	rc := http.NewResponseController(w)
	_ = rc.SetReadDeadline(time.Time{}) // the server's read timeout would cancel the request during the wait
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
	_, _ = a.config.Drain.Wait(r.Context(), func(d DrainStatus) { // the last line carries the result
		line, _ := json.Marshal(d) // cannot fail
		_ = rc.SetWriteDeadline(time.Now().Add(drainWrite))
		if _, err := w.Write(append(line, '\n')); err == nil {
			_ = rc.Flush() // an error means that the caller has disconnected
		}
	})
}
