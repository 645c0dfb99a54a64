package native

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"rollcall/internal/wheel"
)

// pingedClient records when its connection is muted and unmuted.
type pingedClient struct {
	wait   pingWait
	timers *wheel.Wheel
	start  time.Time
	now    time.Time
	calls  []string
}

func newPingedClient() *pingedClient {
	c := &pingedClient{timers: wheel.New(wheel.DefaultTick, 1024), start: wheel.RoundUp(time.Now(), time.Second).Add(time.Second)}
	c.now = c.start
	c.timers.Advance(c.now)
	c.wait.begin(c, c.timers, c.now)
	c.wait.announce(5 * time.Second)
	return c
}

func (c *pingedClient) mutePings() {
	c.calls = append(c.calls, fmt.Sprint("mute ", c.now.Sub(c.start)))
}
func (c *pingedClient) Unmute()           { c.calls = append(c.calls, fmt.Sprint("read ", c.now.Sub(c.start))) }
func (*pingedClient) beat() time.Duration { return wheel.Beat }

func (c *pingedClient) passUntil(ms int) *pingedClient {
	for c.now.Sub(c.start) < time.Duration(ms)*time.Millisecond {
		c.now = c.now.Add(wheel.DefaultTick)
		c.timers.Advance(c.now)
	}
	return c
}

func (c *pingedClient) write() { c.wait.noteWrite(c.now) }

func (c *pingedClient) ping() {
	c.write()
	c.wait.notePing(c.now)
}

func TestAConnectionIsMutedOnlyWhileItsPingIsExpected(t *testing.T) {
	for name, tt := range map[string]struct {
		play func(c *pingedClient)
		want []string
	}{
		"never if it has not pinged": {func(c *pingedClient) { c.write() }, nil},
		"after a silence, and at the latest time of a hidden page": {
			func(c *pingedClient) { c.passUntil(100).ping() },
			[]string{"mute 5s", "read 5.25s", "mute 10s", "read 10.25s"},
		},
		"later after a write": {
			func(c *pingedClient) { c.ping(); c.passUntil(2100).write(); c.passUntil(7250).wait.end() },
			[]string{"mute 7s", "read 7.25s"},
		},
		"10 s after its ping if writes go on": {
			func(c *pingedClient) { c.ping(); c.passUntil(4000).write(); c.passUntil(8000).write() },
			[]string{"mute 10s", "read 10.25s"},
		},
		"at a longer interval that it was told": {
			func(c *pingedClient) { c.wait.announce(15 * time.Second); c.ping() },
			[]string{"mute 15s", "read 15.25s"},
		},
		"anew after each ping": {
			func(c *pingedClient) { c.ping(); c.passUntil(5250).ping(); c.passUntil(10_500).wait.end() },
			[]string{"mute 5s", "read 5.25s", "mute 10.25s", "read 10.5s"},
		},
		"not after its end": {func(c *pingedClient) { c.ping(); c.wait.end(); c.ping() }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			c := newPingedClient()
			tt.play(c)
			c.passUntil(60_000)
			if !slices.Equal(c.calls, tt.want) || c.timers.Len() > 0 {
				t.Errorf("got %q with %d timers left, want %q", c.calls, c.timers.Len(), tt.want)
			}
		})
	}
}

// A worker may read a ping just before the window opens, and tell of it afterwards.
func TestAPingThatIsNotedInTheWindowDoesNotLeaveTheConnectionMuted(t *testing.T) {
	c := newPingedClient()
	c.ping()
	c.passUntil(5000).ping()
	c.passUntil(5250)
	if len(c.calls) != 2 {
		t.Errorf("got %q", c.calls)
	}
}
