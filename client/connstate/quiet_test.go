package connstate

import (
	"testing"
	"time"

	"rollcall/messages"
)

func at(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }

func pong(pingAfterMs int64) *messages.ServerFrame {
	return &messages.ServerFrame{Frame: &messages.ServerFrame_Pong{Pong: &messages.Pong{PingAfterMs: pingAfterMs}}}
}

// quietConn returns a connection that has sent a quiet ping right after its welcome.
func quietConn(t *testing.T) *Conn {
	t.Helper()
	c := opened(&messages.Hello{LazyAcks: true}, &messages.Welcome{PingAfterMs: 5000, IdlePingAfterMs: 10_000, LazyAcks: true})
	c.Quiet = true
	wantPing(t, c, start, true)
	return c
}

// wantPing sends the next ping, which must be due at the given time.
func wantPing(t *testing.T, c *Conn, want time.Time, quiet bool) {
	t.Helper()
	due, wanted := c.PingDue()
	if got := c.Ping(due).GetPing().Quiet; !wanted || !due.Equal(want) || got != quiet {
		t.Fatalf("got a ping after %s (wanted: %t, quiet: %t), want one after %s (quiet: %t)", due.Sub(start), wanted, got, want.Sub(start), quiet)
	}
}

func TestTheLastPongDecidesWhenAQuietClientPings(t *testing.T) {
	for name, tt := range map[string]struct {
		pongs []int64 // one a second
		after int
	}{
		"at the idle interval":       {[]int64{0}, 1 + 10},
		"after the rest":             {[]int64{27_000}, 1 + 27},
		"after a renewed rest":       {[]int64{27_000, 27_000}, 2 + 27},
		"as usual once it has ended": {[]int64{27_000, 0}, 2 + 10},
		"after the longest rest":     {[]int64{1 << 62}, 1 + 30},
		"as usual if it is negative": {[]int64{-5}, 1 + 10},
	} {
		t.Run(name, func(t *testing.T) {
			c := quietConn(t)
			for i, ms := range tt.pongs {
				c.Receive(pong(ms), at(i+1))
			}
			wantPing(t, c, at(tt.after), true)
			if wait := c.Deadline().Sub(at(tt.after)); wait != pongWaitFactor*time.Second {
				t.Errorf("waits %s for the pong", wait)
			}
		})
	}
}

func TestOtherFramesDoNotProlongARest(t *testing.T) {
	c := quietConn(t)
	c.Receive(pong(27_000), start)
	c.Receive(&messages.ServerFrame{Frame: &messages.ServerFrame_Done{Done: new(messages.Done)}}, at(20))
	wantPing(t, c, at(27), true)
}

func TestLookingAgainIsSaidAtOnceAndEndsTheRest(t *testing.T) {
	c := quietConn(t) // its ping has no answer yet
	c.Quiet = false
	wantPing(t, c, start, false)
	c.Receive(pong(27_000), start) // the answer to the quiet ping
	wantPing(t, c, at(5), false)
}

func TestLookingAgainFindsAHungNodeAtOnce(t *testing.T) {
	c := quietConn(t)
	c.Receive(pong(27_000), start)
	c.Quiet = false
	c.Ping(at(20))
	if wait := c.Deadline().Sub(at(20)); wait != minPongWait {
		t.Errorf("waits %s for the pong", wait)
	}
}

func TestGlancesDoNotUseUpTheFrameRate(t *testing.T) {
	c := quietConn(t)
	c.Receive(pong(0), start)
	counted := 0
	for now := start; now.Before(at(60)); now = now.Add(100 * time.Millisecond) {
		c.Quiet = !c.Quiet
		if due, wanted := c.PingDue(); wanted && !due.After(now) {
			if c.Ping(now).GetPing().Quiet {
				counted++
			}
			c.Receive(pong(0), now)
		}
	}
	if counted < 5 || counted > 12 {
		t.Errorf("%d quiet pings in a minute", counted)
	}
}

func TestARestingClientAcknowledgesAtOnce(t *testing.T) {
	for pingAfterMs, atOnce := range map[int64]bool{27_000: true, 0: false} {
		c := quietConn(t)
		c.Receive(pong(pingAfterMs), start)
		c.Session.Receiver.Batch(1, at(1))
		if due, owed := c.AckDue(at(1)); !owed || due.Equal(at(1)) != atOnce {
			t.Errorf("after a pong with %d: the acknowledgement is due after %s, owed: %t", pingAfterMs, due.Sub(at(1)), owed)
		}
	}
}
