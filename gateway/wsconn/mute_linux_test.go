package wsconn

import (
	"testing"
	"time"

	"rollcall/test/testkit"
)

const ack = `{"type":"ack","seq":1234567}`

// eachMuted runs a test with a muted connection, whose messages arrive on the channel.
func eachMuted(t *testing.T, test func(t *testing.T, s *server, p *peer, c *Conn, read <-chan string)) {
	t.Helper()
	for _, over := range []transport{plain, overTLS} {
		t.Run(string(over), func(t *testing.T) {
			read := make(chan string, 8)
			s := start(t, &Config{}, func(_ *Conn, _ Op, payload []byte) error {
				read <- string(payload)
				return nil
			}, over)
			p, c := dial(t, s)
			p.send(masked(0x81, "first"))
			within(t, read, "the first message")
			// A turn may have read that message before the kernel has reported it. The report then ends an early mute.
			testkit.Eventually(t, "the connection stays muted", func() bool {
				c.Mute(0, len(ack))
				<-time.After(50 * time.Millisecond)
				c.mu.Lock()
				defer c.mu.Unlock()
				return c.muted && !c.busy
			})
			test(t, s, p, c, read)
		})
	}
}

func TestTheAnswersToAHeartbeatWaitUntilUnmute(t *testing.T) {
	eachMuted(t, func(t *testing.T, _ *server, p *peer, c *Conn, read <-chan string) {
		p.send(masked(0x8a, ""))
		p.send(masked(0x81, ack))
		select {
		case got := <-read:
			t.Fatalf("%s was read while the connection was muted", got)
		case <-time.After(200 * time.Millisecond):
		}

		c.Unmute()
		if got := within(t, read, "the input that has waited"); got != ack {
			t.Errorf("got %s", got)
		}
		p.send(masked(0x81, "x"))
		within(t, read, "small input after Unmute")
	})
}

func TestLargerInputDoesNotWaitForUnmute(t *testing.T) {
	eachMuted(t, func(t *testing.T, _ *server, p *peer, _ *Conn, read <-chan string) {
		p.send(masked(0x81, "x")) // one byte more than the pong
		p.send(masked(0x81, ack))
		for _, want := range []string{"x", ack} {
			if got := within(t, read, "the input"); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		p.send(masked(0x81, "x"))
		within(t, read, "small input after larger")
	})
}

func TestTheEndOfAConnectionDoesNotWaitForUnmute(t *testing.T) {
	eachMuted(t, func(t *testing.T, s *server, p *peer, c *Conn, _ <-chan string) {
		testkit.Must(t, p.Close())
		_ = within(t, s.ended, "the end of the connection") // a loss
		c.Unmute()                                          // the beat comes all the same
	})
}

func TestAMutedConnectionReadsTheAnswerToItsClose(t *testing.T) {
	eachMuted(t, func(t *testing.T, _ *server, p *peer, c *Conn, _ <-chan string) {
		c.Close(CodeNormal, "")
		p.want(0x88, "\x03\xe8")
		testkit.Eventually(t, "the mark is lowered", func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return !c.muted
		})
		p.send(closeFrame(CodeNormal, ""))
		p.wantEOF()
	})
}
