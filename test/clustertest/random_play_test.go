package clustertest

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/test/clustertest/calls"
)

// anybody makes the calls of a plan at three nodes, each user's in order, and records the faults that it finds.
type anybody struct {
	ctx     context.Context
	cluster *cluster
	http    *http.Client

	mu      sync.Mutex
	found   findings
	faults  []fault
	answers map[string]int // by code
	recent  []string       // calls made last
	kept    map[owner]map[string]*keeping
	talks   map[owner]*talk
	after   string // place in the change feed

	lasting      *calls.Call // fault that stays until the next one
	full         atomic.Bool // a disk is
	releaseFiles func()      // ends the connections that take a node its files; nil: there are none
	churning     sync.WaitGroup
}

const (
	callers  = 16               // who make calls at once
	callTime = 15 * time.Second // above every bound of the nodes' own
)

func newAnybody(ctx context.Context, c *cluster) *anybody {
	return &anybody{
		ctx: ctx, cluster: c, answers: map[string]int{},
		kept: map[owner]map[string]*keeping{}, talks: map[owner]*talk{},
		http: &http.Client{Timeout: callTime, Transport: &http.Transport{MaxIdleConnsPerHost: callers}},
	}
}

// play makes the calls. It ends early when a node does.
func (a *anybody) play(plan []calls.Call) {
	queues := make([]chan *calls.Call, callers)
	var wg sync.WaitGroup
	for i := range queues {
		queues[i] = make(chan *calls.Call)
		wg.Go(func() {
			for c := range queues[i] {
				a.make(c, 0)
			}
		})
	}
	healed := make(chan struct{})
	close(healed)
	for i := range plan {
		c := &plan[i]
		if a.ctx.Err() != nil || a.ended() {
			break
		}
		switch {
		case c.Transport == calls.Fault:
			<-healed
			healed = make(chan struct{})
			go func(done chan struct{}) { // is waited for before the next one, and at the end
				defer close(done)
				a.happen(c)
			}(healed)
		case c.Spread == calls.Keys:
			a.churning.Go(func() { a.churn(c) })
		case c.Times > 1:
			<-healed
			if c.Spread == calls.Tenants {
				a.relieve() // a node with a full disk takes no policies
			}
			a.crowd(c)
		default:
			queues[c.User%callers] <- c
		}
	}
	for _, q := range queues {
		close(q)
	}
	wg.Wait()
	<-healed
	a.relieve()
	a.churning.Wait()
}

// crowd makes a call for many.
func (a *anybody) crowd(c *calls.Call) {
	if c.Spread != calls.Places {
		progress("%.200s", c)
	}
	next := make(chan int)
	var wg sync.WaitGroup
	for range min(c.AtOnce, c.Times) {
		wg.Go(func() {
			for i := range next {
				a.patient(c, i)
			}
		})
	}
	for i := range c.Times {
		if a.ended() {
			break
		}
		next <- i
	}
	close(next)
	wg.Wait()
}

// patient makes a call until it is answered, and not too early.
func (a *anybody) patient(c *calls.Call, number int) {
	for range 100 {
		got := a.make(c, number)
		again := got.err != nil || got.status == http.StatusTooManyRequests || got.code == "outcome_unknown"
		if !again || a.ctx.Err() != nil || a.ended() {
			return
		}
		pause(a.ctx, max(got.retry, 50*time.Millisecond))
	}
}

// churn makes a call with one key after the other, beside all others and as fast as
// one user's rate lets several applications.
func (a *anybody) churn(c *calls.Call) {
	for i := range c.Times {
		if a.ctx.Err() != nil || a.ended() {
			return
		}
		one := *c
		one.App = 1 + i%5
		a.patient(&one, i)
	}
}

// ended reports whether a node has exited by itself.
func (a *anybody) ended() bool {
	for i, n := range a.cluster.nodes {
		if !n.alive() && !a.isDown(i) {
			a.mu.Lock()
			last, told := slices.Clone(a.recent), a.found.has(nodeEnded)
			a.mu.Unlock()
			if !told {
				a.find(nodeEnded, n.lastWords(), "%s has ended by itself: %v\n%s\nthe last calls:\n\t%s", n.name, n.exit(), n.tail(1500), strings.Join(last, "\n\t"))
			}
			return true
		}
	}
	return false
}

func (a *anybody) find(k breach, cause, form string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.found = append(a.found, finding{k, cause, fmt.Sprintf(form, args...)})
}

// lastWords is why a node has ended, as its log has it.
func (n *node) lastWords() string {
	lines := strings.Split(strings.TrimSpace(n.tail(100_000)), "\n")
	for _, l := range slices.Backward(lines) {
		if slices.ContainsFunc([]string{"node: ", "panic: ", "fatal error: "}, func(w string) bool { return strings.HasPrefix(l, w) }) {
			return l
		}
	}
	return lines[len(lines)-1]
}
