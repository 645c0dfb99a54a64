package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"time"

	"rollcall/client"
	"rollcall/presence"
)

const (
	me       = "me" // the user of the client under test
	endpoint = "device-1"
)

type state struct {
	availability presence.Availability
	activity     presence.Activity
}

func (s state) String() string { return s.availability.String() + "/" + s.activity.String() }

var (
	offline    = state{presence.Offline, presence.ActOffline}
	available  = state{presence.Available, presence.ActAvailable}
	away       = state{presence.Away, presence.ActAway}
	busy       = state{presence.Busy, presence.ActBusy}
	inACall    = state{presence.Busy, presence.ActInACall}
	presenting = state{presence.DoNotDisturb, presence.ActPresenting}
)

// stage is what one story plays on: a tenant with its backend, the client under test, the addresses that it knows, and a
// colleague who watches its user. Only the story's goroutine calls its methods, which end that goroutine on a failure.
type stage struct {
	ctx     context.Context
	cluster *cluster
	tenant  string
	log     *timeline
	result  result
	undo    []func()

	driver    *driver
	addresses []*proxy
	backend   *client.API
	colleague *client.Client
	tokenURL  string

	mu          sync.Mutex
	seen        []state // each state in which the colleague has seen the client's user
	tokenLife   time.Duration
	tokenErrors int // so many of the next requests for a token fail
}

// play tells a story to a new process of the client.
func play(ctx context.Context, c *cluster, st story, o options) result {
	s := &stage{
		ctx: ctx, cluster: c, tenant: fmt.Sprint(st.name, "-", c.numbers.Add(1)), log: &timeline{began: time.Now()},
		result: result{story: st}, seen: []state{offline}, tokenLife: time.Hour,
	}
	var telling sync.WaitGroup
	telling.Go(func() {
		s.start(o)
		st.tell(s)
		s.end(passed)
	})
	telling.Wait()
	s.result.took = time.Since(s.log.began)
	for _, undo := range slices.Backward(s.undo) {
		undo()
	}
	return s.result
}

func (s *stage) start(o options) {
	s.cluster.starting <- struct{}{}
	defer func() { <-s.cluster.starting }()
	s.must(s.ctx.Err())
	s.log.began = time.Now()

	var err error
	s.driver, err = startDriver(o.command, s.log)
	s.must(err)
	s.undo = append(s.undo, s.driver.close)
	var can []string
	s.awaitWithin(startTime, ruleLines, s.onScreen(`the driver prints {"can":[...]}`, func(now *screen) (string, bool) {
		can = now.can
		return "it has not; does it flush its output?", now.started
	}))
	if part := s.result.story.needs; part != "" && !slices.Contains(can, part) {
		if slices.Contains(o.need, part) {
			s.fail(ruleLines, fmt.Sprintf("the client can %q, as -need demands", part), fmt.Sprintf("it can %q", can))
		}
		s.end(notOffered)
	}

	tokens := httptest.NewServer(http.HandlerFunc(s.serveToken))
	s.undo = append(s.undo, tokens.Close)
	s.tokenURL = tokens.URL + "/token"

	s.backend, err = client.NewAPI(client.Config{Server: s.cluster.store.URL, Token: func(context.Context) (string, error) {
		return s.sign(map[string]any{"rollcall_app": "backend"}, time.Hour)
	}})
	s.must(err)

	s.colleague = s.join("colleague", client.Config{Server: s.cluster.store.URL, OnChange: s.sight})
	s.step(func(ctx context.Context) error { return s.colleague.Watch(ctx, me) })
}

// step runs a request of the suite itself.
func (s *stage) step(request func(context.Context) error) {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	s.must(request(ctx))
}

// leeway is how long a node accepts a token beyond its exp.
const leeway = time.Minute

// sign returns a token of the story's tenant that nodes accept for the given time.
func (s *stage) sign(claims map[string]any, life time.Duration) (string, error) {
	now := time.Now()
	exp := now.Add(life - leeway).Unix()
	maps.Copy(claims, map[string]any{"org": s.tenant, "iat": min(now.Unix(), exp-1), "exp": exp})
	return s.cluster.key.Sign(claims)
}

func (s *stage) userToken(user string, life time.Duration) (string, error) {
	return s.sign(map[string]any{"sub": user, "scope": "Presence.Read.All Presence.ReadWrite"}, life)
}

func (s *stage) serveToken(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("Cache-Control", "no-store")
	if s.tokenErrors > 0 {
		s.tokenErrors--
		s.log.add("a request for a token is answered with 503")
		http.Error(w, "the service is down", http.StatusServiceUnavailable)
		return
	}
	token, err := s.userToken(me, s.tokenLife)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	s.log.add("the client fetches a token, which lasts for %s", s.tokenLife)
	w.Header().Set("Content-Type", "text/plain")
	_, _ = io.WriteString(w, token) // a client that misses it asks again
}

func (s *stage) setTokenLife(life time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tokenLife = life
}

func (s *stage) failTokenRequests(count int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tokenErrors = count
}

// join connects somebody else than the client under test, without a proxy.
func (s *stage) join(user string, cfg client.Config) *client.Client {
	cfg.Token = func(context.Context) (string, error) { return s.userToken(user, time.Hour) }
	var c *client.Client
	s.step(func(ctx context.Context) (err error) {
		c, err = client.Dial(ctx, cfg)
		return err
	})
	s.undo = append(s.undo, func() { _ = c.Close() }) // it returns no error
	return c
}

func (s *stage) sight(p client.Presence) {
	seen := state{p.Availability, p.Activity}
	s.log.add("others see the device as %s", seen)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen = append(s.seen, seen)
}

func (s *stage) sightings() []state {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.seen)
}

func (s *stage) setPolicy(change func(*client.Policy)) {
	s.step(func(ctx context.Context) error {
		_, err := s.backend.UpdatePolicy(ctx, s.tenant, change)
		return err
	})
}

// change gives another user a state.
func (s *stage) change(user string, to state) {
	s.log.add("%s becomes %s", user, to)
	session := client.App{Key: "story", Availability: to.availability, Activity: to.activity}
	s.step(func(ctx context.Context) error {
		_, err := s.backend.Publish(ctx, client.For{User: user, Source: session})
		return err
	})
}

// ownGateway starts a node that only this story uses.
func (s *stage) ownGateway() *node {
	n, err := s.cluster.startGateway(s.ctx)
	s.must(err)
	s.undo = append(s.undo, n.Kill)
	return n
}

// address adds a proxy before a node to the addresses that the client will be given.
func (s *stage) address(n *node) *proxy {
	p, err := startProxy([]string{"first", "second"}[len(s.addresses)], n, s.log)
	s.must(err)
	s.undo = append(s.undo, p.close)
	s.addresses = append(s.addresses, p)
	return p
}

// takeDown ends the connections at an address, and refuses new ones.
func (s *stage) takeDown(p *proxy) {
	p.set(refusing)
	s.cut(p)
}

func (s *stage) cut(p *proxy) {
	s.log.add("the connections at the %s address are cut", p.name)
	p.cut()
}

func (s *stage) send(c command) {
	if err := s.driver.send(c); err != nil {
		s.fail(ruleLines, "the driver reads its input until the end", err.Error())
	}
}

// connect gives the client its addresses. Unless the story has chosen some, that is one of the shared gateway.
func (s *stage) connect() {
	if len(s.addresses) == 0 {
		s.address(s.cluster.gateway)
	}
	c := command{Do: "connect", TokenURL: s.tokenURL, Endpoint: endpoint, Device: "Desktop"}
	if s.result.story.phone {
		c.Device = "Mobile"
	}
	for _, p := range s.addresses {
		c.Servers = append(c.Servers, p.url())
	}
	s.send(c)
}

func (s *stage) publish(to state) {
	s.send(command{Do: "publish", Availability: to.availability.String(), Activity: to.activity.String()})
}

func (s *stage) watch(users ...string) { s.send(command{Do: "watch", Users: users}) }
