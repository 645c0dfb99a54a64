package client_test

import (
	"testing"
	"testing/synctest"

	"rollcall/messages"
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

// Without a connection Sleep sends nothing, neither now nor after the reconnect.
func TestSleepWithoutConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		c := n.start(n.config())
		if err := c.Sleep(t.Context()); err != nil {
			t.Error(err)
		}
		c.Wake()
		p, _ := n.welcomed("s1", false)
		p.manual.Store(true)
		if f := p.read(); f.GetPing() == nil {
			t.Errorf("got %v, want nothing but a ping", f)
		}
	})
}
