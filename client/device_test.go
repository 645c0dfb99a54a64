package client_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/client"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// said returns a device's publish as the node reads it.
func (p *peer) said(want presence.Availability, clear bool) *messages.ClientFrame {
	p.t.Helper()
	f := p.read()
	s := f.GetPublish()
	name := want.String()
	if clear {
		name = ""
	}
	if s.GetSource() != "client" || s.Clear != clear || s.Availability != name && !clear {
		p.t.Fatalf("got %v, want the device as %v, cleared: %v", f, want, clear)
	}
	return f
}

func device(t *testing.T, c *client.Client, a presence.Availability) func() error {
	return async(func() error {
		_, err := c.Publish(t.Context(), client.Device{Availability: a})
		return err
	})
}

// When the client repeats the device's state on its own, it reports how long the device has been idle.
func TestRepeatedDeviceStateCarriesTheIdleTime(t *testing.T) {
	testkit.Slow(t)
	for name, tt := range map[string]struct {
		resumed bool
		active  time.Duration // after the connection was lost; 0: not at all
		back    time.Duration
		want    time.Duration
	}{
		"nobody there":                   {false, 0, 20 * time.Minute, 21 * time.Minute},
		"somebody came meanwhile":        {false, 15 * time.Minute, 20 * time.Minute, 5 * time.Minute},
		"somebody came in a short break": {true, 2 * time.Second, 5 * time.Second, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t)
				var down atomic.Bool
				n.refuse = func(w http.ResponseWriter) bool {
					if down.Load() {
						http.Error(w, "", http.StatusBadGateway)
					}
					return down.Load()
				}
				c := n.start(client.Jitter(n.config(), func(time.Duration) time.Duration { return time.Second }))
				p, _ := n.welcomed("s1", false)
				answer := device(t, c, presence.Available)
				f := p.said(presence.Available, false)
				if f.GetPublish().IdleMs == nil || f.GetPublish().GetIdleMs() != 0 {
					t.Errorf("what the user says came with an idle time of %v", f.GetPublish().IdleMs)
				}
				p.done(f.Id, &messages.Done{Version: 1})
				if err := answer(); err != nil {
					t.Fatal(err)
				}
				for range 3 {
					time.Sleep(20 * time.Second)
					p.send(&messages.ServerFrame{Frame: &messages.ServerFrame_Pong{Pong: &messages.Pong{}}})
				}
				down.Store(true)
				p.drop()
				if tt.active > 0 {
					time.Sleep(tt.active)
					c.Active()
				}
				time.Sleep(tt.back - tt.active)
				down.Store(false)
				p, _ = n.welcomed("s1", tt.resumed)
				f = p.said(presence.Available, false)
				idle := time.Duration(f.GetPublish().GetIdleMs()) * time.Millisecond
				if idle < tt.want || idle > tt.want+2*time.Second {
					t.Errorf("said again with an idle time of %s, want %s", idle, tt.want)
				}
			})
		})
	}
}

// If the caller stops waiting, the published state still stands. The device shows it, even after a reconnect.
func TestLatestDeviceStateIsKept(t *testing.T) {
	for name, tt := range map[string]struct {
		cleared  bool
		answered *messages.Error // the late answer; nil means success
		silent   bool            // no answer before the connection is lost
		want     presence.Availability
	}{
		"done late":                  {want: presence.DoNotDisturb},
		"never answered":             {silent: true, want: presence.DoNotDisturb},
		"outcome not known":          {answered: messages.ErrUnconfirmed, want: presence.DoNotDisturb},
		"refused late":               {answered: messages.ErrForbidden, want: presence.Available},
		"too early":                  {answered: messages.ErrPublishRate.After(2 * time.Second), want: presence.DoNotDisturb},
		"far too early":              {answered: messages.ErrPublishRate.After(time.Minute), want: presence.Available},
		"taken back, done late":      {cleared: true},
		"taken back, never answered": {cleared: true, silent: true},
		"taken back, refused late":   {cleared: true, answered: messages.ErrForbidden, want: presence.Available},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t)
				c := n.start(n.config())
				p, _ := n.welcomed("s1", false)
				first := device(t, c, presence.Available)
				p.done(p.said(presence.Available, false).Id, &messages.Done{Version: 1})
				if err := first(); err != nil {
					t.Fatal(err)
				}
				var s client.Source = client.Device{Availability: presence.DoNotDisturb}
				if tt.cleared {
					s = client.Cleared{Source: s}
				}
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				defer cancel()
				if _, err := c.Publish(ctx, s); !errors.Is(err, context.DeadlineExceeded) {
					t.Fatal(err)
				}
				f := p.said(presence.DoNotDisturb, tt.cleared)
				switch {
				case tt.silent:
				case tt.answered != nil:
					p.fail(f.Id, tt.answered)
				default:
					p.done(f.Id, &messages.Done{Version: 2})
				}
				time.Sleep(time.Second)
				p.drop()
				p, _ = n.welcomed("s2", false)
				if tt.cleared && tt.silent {
					p.done(p.said(0, true).Id, &messages.Done{})
				} else if tt.want != 0 {
					p.done(p.said(tt.want, false).Id, &messages.Done{Version: 3})
				}
				note := async(func() error {
					_, err := c.Publish(t.Context(), client.Note{Text: "x"})
					return err
				})
				f = p.read()
				if f.GetPublish().GetSource() != "note" {
					t.Errorf("then comes %v", f)
				}
				p.done(f.Id, &messages.Done{Version: 4})
				if err := note(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// Of the states published while disconnected, only the latest is sent after the reconnect.
func TestOnlyTheLatestDeviceStateIsQueuedWhileDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		var open atomic.Bool
		n.refuse = func(w http.ResponseWriter) bool {
			if !open.Load() {
				http.Error(w, "", http.StatusBadGateway)
			}
			return !open.Load()
		}
		c := n.start(n.config())
		for i := range 300 { // more than the queue can hold
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			a := []presence.Availability{presence.Available, presence.Busy}[i%2]
			if _, err := c.Publish(ctx, client.Device{Availability: a}); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("the %d. publish: %v", i+1, err)
			}
			cancel()
		}
		open.Store(true)
		p, _ := n.welcomed("s1", false)
		p.done(p.said(presence.Busy, false).Id, &messages.Done{Version: 1})
		watch := async(func() error { return c.Watch(t.Context(), alice) })
		p.watching(alice)
		if err := watch(); err != nil {
			t.Error(err)
		}
	})
}

func TestOnlyTheNewestDeviceStateWaitsForTheRate(t *testing.T) {
	withPhone(t, func(t *testing.T, p *phone) {
		older := p.publish(client.Device{Availability: presence.Away})
		newer := p.publish(client.Device{Availability: presence.Available})
		first, second := p.peer.read(), p.peer.read()
		refused := time.Now()
		p.peer.fail(first.Id, messages.ErrPublishRate)
		p.peer.fail(second.Id, messages.ErrPublishRate)
		p.peer.done(p.peer.said(presence.Available, false).Id, &messages.Done{})
		at(t, refused, time.Second, "with its state")
		if err := older(); !errors.Is(err, messages.ErrPublishRate) {
			t.Errorf("the older state has ended with %v", err)
		}
		testkit.Must(t, newer())

		left := p.leave()
		p.peer.fail(p.farewell(), messages.ErrPublishRate)
		p.peer.done(p.farewell(), &messages.Done{})
		testkit.Must(t, left())
	})
}
