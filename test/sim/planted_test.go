package sim

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"rollcall/client"
	"rollcall/cluster/topology"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// plant is a broken promise that is staged behind the judges' back, by a setting, a proxy or a client that they do not know.
type plant struct {
	want kind
	play func(w *world, victim *person) // the victim is connected and in the room, and nobody else does anything
}

var plants = map[string]plant{
	"long-grace": {ghost, func(w *world, p *person) {
		check(w.updatePolicy(w.servers[0], func(policy *client.Policy) { policy.Grace += 15 * time.Second }))
		p.leave(closes)
	}},
	"lost-note": {lostWrite, func(w *world, p *person) {
		w.swallow("/v1/publish", `{"version":"A00000000000000000001"}`)
		p.postNote(w.servers[0], "lost")
	}},
	"lost-block": {notHidden, func(w *world, p *person) {
		w.swallow("/v1/me/blocks", "")
		p.block(w.servers[0], w.watchers[1], true)
	}},
	"lost-withdrawal": {notHidden, func(w *world, p *person) {
		w.setPrivacy(w.servers[0], true, false)
		w.swallow("/v1/me/settings", "")
		p.agree(w.servers[0], false)
	}},
	"lost-erasure": {notErased, func(w *world, _ *person) {
		c := w.newCustomer()
		w.setProxy(func(r *http.Request, next transport) (*http.Response, error) {
			if r.URL.Path == "/v1/tenant" {
				r.Method, r.URL.Path = http.MethodPost, "/v1/tenant/suspend"
			}
			return next(r)
		})
		check(c.erase(w.servers[0]))
		close(c.erased)
		c.inspect()
	}},
	"short-background": {falseOffline, shortBackground},
	"long-background":  {ghost, longBackground},
	"offline-at-merge": {falseOffline, offlineAtMerge},
	"kept-leaver": {keptInRoom, func(w *world, p *person) {
		w.locked(func() { p.roomData = "" }) // as if the node had ignored the frame
	}},
	"stale-follower": {staysWrong, staleFollower},
	"unasked-quiet": {wrongView, func(w *world, p *person) {
		time.Sleep(recovery)
		w.watchers[restingWatcher].terminal.SetQuiet(true)
		time.Sleep(time.Second)
		p.postNote(w.servers[0], "held")
		time.Sleep(heartbeat)
	}},
	"ignored-glance": {notCurrent, func(w *world, p *person) {
		time.Sleep(recovery)
		x := w.watchers[restingWatcher]
		x.terminal.setQuiet(true)
		time.Sleep(time.Second)
		p.postNote(w.servers[0], "held")
		x.glance(func() {})
	}},
}

// offlineAtMerge makes a connected person appear offline for a moment, just after a partition.
func offlineAtMerge(w *world, p *person) {
	for _, on := range []bool{true, false} {
		w.separate(w.members()[:1], on)
		time.Sleep(2 * time.Second)
	}
	for _, s := range []client.Source{client.Preferred{Availability: presence.Offline}, client.Cleared{Source: client.Preferred{}}} {
		must(p.terminal.Publish(context.Background(), s))
		time.Sleep(time.Second)
	}
}

// staleFollower keeps it from a follower that somebody has left.
func staleFollower(w *world, p *person) {
	w.setProxy(func(r *http.Request, next transport) (*http.Response, error) {
		response, err := next(r)
		if err == nil && r.URL.Query().Has("follow") {
			response.Body = withoutLines(response.Body, `"leave"`)
		}
		return response, err
	})
	w.watchers[firstFollower].terminal.process.Disconnect()
	time.Sleep(3 * time.Second)
	p.leave(signsOut)
}

func withoutLines(body io.Reader, part string) io.ReadCloser {
	filtered, to := io.Pipe()
	go func() {
		for lines := bufio.NewScanner(body); lines.Scan(); {
			if !strings.Contains(lines.Text(), part) {
				must(io.WriteString(to, lines.Text()+"\n"))
			}
		}
	}()
	return filtered
}

func (w *world) setProxy(p proxy) { w.proxy.Store(&p) }

// swallow makes a proxy acknowledge the requests below a path, without passing them on.
func (w *world) swallow(path, answer string) {
	w.setProxy(func(r *http.Request, next transport) (*http.Response, error) {
		if !strings.HasPrefix(r.URL.Path, path) {
			return next(r)
		}
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(answer))}, nil
	})
}

func plainCluster(_ dice, p *plan) {
	*p = plan{roles: []topology.Role{both, both, both}, grace: 5 * time.Second}
}

func (w *world) playPlanted(p plant) {
	w.resting.Store(true)
	w.open()
	time.Sleep(time.Second)
	victim := w.people[numSteady-1]
	if victim.room == nil {
		victim.useRoom()
	}
	time.Sleep(time.Second)
	p.play(w, victim)
	time.Sleep(recovery + auditEvery)
}

func TestPlantedFaultsAreFound(t *testing.T) {
	testkit.Slow(t)
	testkit.NoRace(t)
	for name, p := range plants {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if v := playInChild(t, 1, name); !slices.Contains(v.Kinds, p.want) {
				t.Errorf("got the findings %q, want %q\n%s", v.Kinds, p.want, v.Report)
			}
		})
	}
}
