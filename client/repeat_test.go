package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"rollcall/client"
	"rollcall/messages"
	"rollcall/presence"
)

// An automatic repetition of the device's state that the node postpones must never be sent after a newer state.
func TestRepeatedDeviceStateDoesNotOvertakeANewerOne(t *testing.T) {
	for name, tt := range map[string]struct {
		newer *messages.Error // the node's answer to the newer state
		late  bool            // only after the older one is due again
	}{
		"taken":        {},
		"taken late":   {late: true},
		"refused":      {newer: messages.ErrBadPair},
		"refused late": {newer: messages.ErrBadPair, late: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t)
				c := n.start(n.config())
				publish := func(a presence.Availability) func() error {
					return async(func() error {
						_, err := c.Publish(t.Context(), client.Device{Availability: a})
						return err
					})
				}
				p, _ := n.welcomed("s1", false)
				first := publish(presence.Busy)
				p.done(p.read().Id, &messages.Done{Version: 1})
				if err := first(); err != nil {
					t.Fatal(err)
				}
				p.drop()
				p, _ = n.welcomed("s2", false)
				p.fail(p.read().Id, messages.ErrUnconfirmed) // the first one again
				newer := publish(presence.Away)
				f := p.read()
				if f.GetPublish().GetAvailability() != "Away" {
					t.Fatalf("got %v, want the newer state", f)
				}
				if tt.late {
					time.Sleep(2 * messages.ErrUnconfirmed.RetryAfter)
				}
				if tt.newer != nil {
					p.fail(f.Id, tt.newer)
				} else {
					p.done(f.Id, &messages.Done{Version: 2})
				}
				if err := newer(); (err != nil) != (tt.newer != nil) {
					t.Fatal(err)
				}
				time.Sleep(2 * messages.ErrUnconfirmed.RetryAfter)
				last := async(func() error {
					_, err := c.Publish(t.Context(), client.Note{Text: "x"})
					return err
				})
				f = p.read()
				if again := f.GetPublish().GetSource() == "client"; again != (tt.newer != nil) {
					t.Errorf("then comes %v", f)
				} else if again {
					p.done(f.Id, &messages.Done{Version: 3})
					f = p.read()
				}
				p.done(f.Id, &messages.Done{Version: 4})
				if err := last(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
