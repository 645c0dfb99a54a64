package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"rollcall/client"
)

// answerPing waits for a ping and answers it after a delay.
func (p *peer) answerPing(delay time.Duration) {
	p.t.Helper()
	if f := p.read(); f.GetPing() == nil {
		p.t.Fatalf("got %v, want a ping", f)
	}
	time.Sleep(delay)
	p.send(pong)
}

// expectReconnect fails unless the client has a new connection after 8 s of silence and the longest pause.
func (n *node) expectReconnect() {
	n.t.Helper()
	heard := time.Now()
	n.welcomed("s1", true)
	if d := time.Since(heard); d != 9*time.Second {
		n.t.Errorf("back %s after the last sign of life, want 9 s", d)
	}
}

func TestClientDisconnectsFromASilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		_, p := watchingAlice(t, n, n.config())
		p.manual.Store(true)
		began := time.Now()
		p.answerPing(0)
		if d := time.Since(began); d != 5*time.Second {
			t.Errorf("pinged after %s", d)
		}
		n.expectReconnect()
	})
}

func TestClientDisconnectsFromANodeThatSendsButNeverReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c, p := watchingAlice(t, n, n.config())
		send := func(times int) {
			for range times {
				p.batch(1)
				time.Sleep(3 * time.Second)
			}
		}
		send(20)
		p.send(pong)
		p.manual.Store(true)
		send(7)
		if s := c.State(); s.Status != client.Connected {
			t.Fatalf("after 21 s: state %+v", s)
		}
		p.batch(1)
		time.Sleep(1500 * time.Millisecond)
		if s := c.State(); s.Status != client.Waiting {
			t.Errorf("after 22.5 s: state %+v", s)
		}
	})
}

func TestClientStaysWithASlowNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c, p := watchingAlice(t, n, n.config())
		p.manual.Store(true)
		for _, delay := range []time.Duration{2500 * time.Millisecond, 9 * time.Second, 20 * time.Second} {
			p.answerPing(delay)
		}
		for range time.Minute / (5 * time.Second) {
			p.answerPing(0)
		}
		if s := c.State(); s.Status != client.Connected {
			t.Fatalf("state %+v", s)
		}
		n.expectReconnect() // the slow answers are forgotten
	})
}
