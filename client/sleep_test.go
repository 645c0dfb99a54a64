package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"rollcall/client"
	"rollcall/messages"
	"rollcall/presence"
)

// Sleep waits for the node's answer; Wake does not.
func TestSleepAndWake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c, p := watchingAlice(t, n, n.config())
		slept := async(func() error { return c.Sleep(t.Context()) })
		f := p.read()
		if a := f.GetActivity(); a == nil || a.Active || !a.Asleep || f.Id == 0 {
			t.Fatalf("got %v, want that the device sleeps", f)
		}
		p.send(&messages.ServerFrame{Id: f.Id, Frame: &messages.ServerFrame_Done{Done: &messages.Done{}}})
		if err := slept(); err != nil {
			t.Error(err)
		}
		c.Wake()
		f = p.read()
		if a := f.GetActivity(); a == nil || a.Active || a.Asleep {
			t.Errorf("got %v, want that the device is awake", f)
		}
	})
}

func TestSleepSurvivesAReconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c := n.start(n.config())
		p, _ := n.welcomed("s1", false)
		published := async(func() error { _, err := c.Publish(t.Context(), client.Device{Availability: presence.Busy}); return err })
		p.done(p.read().Id, &messages.Done{})
		if err := published(); err != nil {
			t.Fatal(err)
		}
		c.Active()
		p.read()
		p.drop()
		synctest.Wait()
		if err := c.Sleep(t.Context()); err != nil {
			t.Error(err)
		}
		p, _ = n.welcomed("s2", false)
		if f := p.read(); !f.GetActivity().GetAsleep() {
			t.Fatalf("got %v, want that the device still sleeps", f)
		}
		c.Active()
		if f := p.read(); f.GetPublish().GetAvailability() != "Busy" {
			t.Errorf("got %v, want the state that the new session lacks", f)
		}
		if f := p.read(); !f.GetActivity().GetActive() {
			t.Errorf("got %v, want activity, however recent the last was", f)
		}
		p.drop()
		p, _ = n.welcomed("s3", false)
		p.read()
		if synctest.Wait(); len(p.frames) > 0 {
			t.Errorf("got %v after waking", <-p.frames)
		}
	})
}

func TestARetriedPublishDoesNotWake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c := n.start(n.config())
		p, _ := n.welcomed("s1", false)
		sleepAndRefusePublish := func() {
			publish := p.read()
			slept := async(func() error { return c.Sleep(t.Context()) })
			p.done(p.read().Id, &messages.Done{})
			if err := slept(); err != nil {
				t.Fatal(err)
			}
			moved := &messages.Failure{Code: messages.ErrMoved.Code, RetryAfterMs: 100}
			p.send(&messages.ServerFrame{Id: publish.Id, Frame: &messages.ServerFrame_Error{Error: moved}})
			time.Sleep(time.Second)
		}

		published := async(func() error { _, err := c.Publish(t.Context(), client.Device{Availability: presence.Busy}); return err })
		sleepAndRefusePublish()
		p.done(p.read().Id, &messages.Done{})
		if f, err := p.read(), published(); err != nil || !f.GetActivity().GetAsleep() {
			t.Fatalf("got %v and %v after the caller's publish, want that the device still sleeps", f, err)
		}

		c.Wake()
		p.read()
		p.drop()
		p, _ = n.welcomed("s2", false)
		if sleepAndRefusePublish(); len(p.frames) > 0 {
			t.Fatalf("got %v, want that the client's own publish waits", <-p.frames)
		}
		c.Wake()
		if f := p.read(); f.GetPublish().GetAvailability() != "Busy" {
			t.Errorf("got %v, want the state that the new session lacks", f)
		}
	})
}
