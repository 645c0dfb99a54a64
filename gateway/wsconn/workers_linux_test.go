package wsconn

import (
	"bytes"
	"sync"
	"testing"
)

// Any number of blocked callbacks must not delay other connections. Afterwards the pool keeps only its idle limit of
// goroutines, and none once it is closed.
func TestBlockedCallbacksDoNotDelayOtherConnections(t *testing.T) {
	const blocked = maxIdleWorkers + 10
	cfg := &Config{}
	release, entered := make(chan struct{}), make(chan struct{}, blocked)
	s := serve(t, cfg, func(c *Conn, op Op, p []byte) error {
		if string(p) == "block" {
			entered <- struct{}{}
			<-release
		}
		return c.Send(op, p)
	})
	var peers []*peer
	for range blocked {
		p, _ := dial(t, s)
		p.send(masked(0x81, "block"))
		peers = append(peers, p)
	}
	for range blocked {
		within(t, entered, "every callback to block")
	}
	free, c := dial(t, s)
	free.send(masked(0x81, "free"))
	free.want(0x81, "free")
	close(release)
	for _, p := range peers {
		p.want(0x81, "block")
		p.send(closeFrame(1000, ""))
		p.wantClose(1000)
		wantCode(t, within(t, s.ended, "Serve to return"), 1000, true)
	}
	workers := &c.poller.workers
	workers.mu.Lock()
	if workers.idle > maxIdleWorkers {
		t.Errorf("%d idle goroutines, want %d at most", workers.idle, maxIdleWorkers)
	}
	workers.mu.Unlock()
	free.send(closeFrame(1000, ""))
	free.wantClose(1000)
	<-c.Done()
	if cfg.pollers.current != nil {
		t.Error("the poller outlives the last connection")
	}
}

// Input that fills the buffer, or comes during a turn, raises no later event.
func TestInputDuringATurnIsRead(t *testing.T) {
	entered, release := make(chan struct{}), make(chan struct{})
	p, _ := dial(t, serve(t, &Config{}, func(c *Conn, op Op, m []byte) error {
		if string(m) == "block" {
			close(entered)
			<-release
		}
		return c.Send(op, m)
	}))
	p.send(masked(0x81, "block"))
	within(t, entered, "the callback")
	const n = 3 * readSize / 16
	p.send(bytes.Repeat(masked(0x81, "0123456789"), n))
	close(release)
	p.want(0x81, "block")
	for range n {
		p.want(0x81, "0123456789")
	}
}

func TestStartCallsOnEnd(t *testing.T) {
	for _, closedBefore := range []bool{false, true} {
		p, c := dial(t, unserved(t, &Config{}))
		ended := make(chan error, 1)
		if closedBefore {
			c.Close(4000, "")
		}
		c.Start(func(Op, []byte) error { return nil }, func(err error) { ended <- err })
		c.Close(4000, "")
		p.send(closeFrame(4000, ""))
		p.wantClose(4000)
		wantCode(t, within(t, ended, "the end"), 4000, false)
	}
}

// Connections that come and go at once share the pool without losing a task.
func TestWorkersUnderChurn(t *testing.T) {
	s := serve(t, &Config{}, nil)
	s.conns, s.ended = make(chan *Conn, 400), make(chan error, 400)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 25 {
				p, _ := dial(t, s, masked(0x81, "early")...)
				p.want(0x81, "early")
				p.send(append(masked(0x81, "bye"), closeFrame(1000, "")...))
				p.want(0x81, "bye")
				p.wantClose(1000)
			}
		})
	}
	wg.Wait()
}
