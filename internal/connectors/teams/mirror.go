package teams

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"rollcall/client"
	"rollcall/internal/connectors"
	"rollcall/internal/connectors/entra"
)

// failingAfter is how long a part must keep failing until the connector says so, if that part has ever worked.
const failingAfter = time.Minute

// person is what the connector knows about one person. In each step of a round, one goroutine has it.
type person struct {
	user, login, mail string
	listed            bool // false after the person has left the list, until their session is cleared

	id       string    // Entra's object id in lower case; empty while it is unknown
	retryAt  time.Time // if not zero, Graph has refused or not found the person, and is asked again then
	status   status    // what Teams has said last
	polled   time.Time // when it said so
	activeAt time.Time // when it last said that the person is active

	published status
	unsure    bool // the last publish has failed, and may have been stored all the same
	renewAt   time.Time
	expires   time.Time // the latest time at which the session at the node can end
}

// mirror is one run of the connector.
type mirror struct {
	*Connector
	env     *connectors.Env
	graph   *pacedGraph
	people  map[string]*person   // by user
	worked  map[string]time.Time // when each part has last worked
	metrics metrics
}

type metrics struct {
	requests, publishes *prometheus.CounterVec
	online              prometheus.Gauge
}

func newMirror(c *Connector, env *connectors.Env, graph *entra.Graph) *mirror {
	with := promauto.With(env.Metrics)
	m := &mirror{Connector: c, env: env, people: map[string]*person{}, worked: map[string]time.Time{}, metrics: metrics{
		requests: with.NewCounterVec(prometheus.CounterOpts{
			Name: "rollcall_connector_teams_requests_total", Help: "Requests to Microsoft Graph, by result: ok, throttled or failed.",
		}, []string{"result"}),
		publishes: with.NewCounterVec(prometheus.CounterOpts{
			Name: "rollcall_connector_teams_publishes_total", Help: "States sent to a node, renewed or cleared there, by result: ok or failed.",
		}, []string{"result"}),
		online: with.NewGauge(prometheus.GaugeOpts{
			Name: "rollcall_connector_teams_people_online", Help: "People whose state is mirrored from Microsoft Teams.",
		}),
	}}
	m.graph = &pacedGraph{Graph: graph, requests: m.metrics.requests}
	return m
}

func (m *mirror) run(ctx context.Context) {
	lists, ticker := m.env.People(ctx, m.Group), time.NewTicker(m.Interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case list, open := <-lists:
			if !open {
				return
			}
			m.update(list)
			ticker.Reset(m.Interval)
		case <-ticker.C:
		}
		m.round(ctx)
	}
}

// update takes a new list of people.
func (m *mirror) update(list []client.Person) {
	for _, p := range m.people {
		p.listed = false
	}
	for _, entry := range list {
		p, login := m.people[entry.User], ""
		if entry.Account != nil {
			login = entry.Account.Login
		}
		if p == nil {
			p = &person{user: entry.User}
			m.people[p.user] = p
		}
		if p.listed = true; m.FindBy == byAddress && (p.login != login || p.mail != entry.Mail) {
			p.login, p.mail, p.id, p.retryAt = login, entry.Mail, "", time.Time{}
		}
	}
	m.env.Status.Serving(len(list), len(list))
}

func (m *mirror) round(ctx context.Context) {
	began, everybody := time.Now(), slices.Collect(maps.Values(m.people))
	listed := slices.DeleteFunc(slices.Clone(everybody), func(p *person) bool { return !p.listed })
	if len(listed) > 0 {
		m.report(ctx, "finding people at Entra", m.findIDs(ctx, listed))
		m.report(ctx, "Microsoft Teams", m.poll(ctx, listed))
	}
	m.report(ctx, "publishing", m.publish(ctx, everybody, began))
	online := 0
	for _, p := range everybody {
		if time.Now().Before(p.expires) {
			online++
		} else if !p.listed {
			delete(m.people, p.user)
			m.env.Status.Report(p.user, "", nil)
		}
	}
	m.metrics.online.Set(float64(online))
}

// report records the outcome of a part of a round.
func (m *mirror) report(ctx context.Context, part string, err error) {
	switch last, ever := m.worked[part]; {
	case ctx.Err() != nil:
	case err == nil:
		m.worked[part] = time.Now()
		m.env.Status.Fail(part, nil)
	case !ever || !last.IsZero() && time.Since(last) >= failingAfter:
		m.worked[part] = time.Time{}
		m.env.Log.Warn("the mirror of Microsoft Teams has a problem", "part", part, "problem", err)
		fallthrough
	case last.IsZero():
		m.env.Status.Fail(part, err)
	}
}

// each calls f for the items in their order, so many at once, until ctx is done. It returns the first error.
func each[T any](ctx context.Context, env *connectors.Env, concurrency int, items []T, f func(T) error) (first error) {
	var mu sync.Mutex
	var workers sync.WaitGroup
	for range min(concurrency, len(items)) {
		workers.Go(func() {
			defer env.Panics.All("mirroring Microsoft Teams")
			for err := error(nil); ; {
				mu.Lock()
				if first == nil {
					first = err
				}
				if len(items) == 0 || ctx.Err() != nil {
					mu.Unlock()
					return
				}
				item := items[0]
				items = items[1:]
				mu.Unlock()
				err = f(item)
			}
		})
	}
	workers.Wait()
	return first
}
