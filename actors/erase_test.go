package actors

import (
	"strings"
	"testing"
	"time"

	"rollcall/actors/internal/env"
	"rollcall/cluster"
	"rollcall/internal/base/inbound"
	"rollcall/internal/base/order"
	"rollcall/internal/replicated"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

func (n *network) setWritable(yes bool) {
	for _, p := range n.nodes {
		p.store.SetWritable(yes)
	}
}

func TestErasureIsObeyedWhileNoDiskStoresIt(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		n.keepsHistory = true
		nodes := n.startSpeaking(3, replicated.Protocol)
		u := n.userOn("n1", "pub")
		d := nodes[1].connect(bob, "desk")
		d.add(u)
		nodes[0].publish(u, nodes[0].busy())
		wait(time.Second)

		n.setWritable(false)
		_, err := nodes[2].Erase(t.Context(), u)
		wantCode(t, err, "outcome_unknown")
		if s := nodes[1].read(bob, u); s.State.Availability != presence.PresenceUnknown {
			t.Errorf("a colleague reads %+v", s.State)
		}
		wait(3 * replicated.CompareInterval)
		d.wants(u, presence.PresenceUnknown, presence.ActPresenceUnknown)

		n.setWritable(true)
		wait(3 * replicated.CompareInterval)
		d.wants(u, presence.Offline, presence.ActOffline)
		for _, p := range nodes {
			if err := p.env.Tables.Unfinished(); err != nil {
				t.Errorf("%s: %v", p.id, err)
			}
		}
	})
}

// Both an erasure that was interrupted and one that was delayed on its way cover only what is older than they are.
func TestErasureKeepsALaterWrite(t *testing.T) {
	for _, interrupted := range []bool{true, false} {
		inNetwork(t, func(t *testing.T, n *network) {
			n.keepsHistory = true
			nodes := n.startSpeaking(2, replicated.Protocol)
			u := n.userOn("n1", "pub")
			nodes[0].publish(u, put(presence.NoteKey, presence.Note{Content: "before"}, time.Time{}))
			wait(time.Second)
			sent := time.Now()
			wait(time.Second)
			nodes[0].publish(u, nodes[0].busy())

			var err error
			if interrupted {
				_, err = nodes[1].env.Tables.BeginErasure(t.Context(), u, order.VersionAt(sent))
				wait(3 * replicated.CompareInterval)
			} else {
				_, err = nodes[1].Erase(inbound.NewContext(t.Context(), inbound.Request{SentAt: sent}), u)
			}
			if (err == nil) != interrupted || err != nil && !strings.Contains(err.Error(), "erase again") {
				t.Errorf("interrupted %t: got %v; only the delayed erasure must tell its caller that something stays", interrupted, err)
			}
			if s := nodes[1].read(bob, u).State; s.Availability != presence.Busy || s.Note.Content != "" {
				t.Errorf("interrupted %t: %+v, want Busy without a note", interrupted, s)
			}
		})
	}
}

// A node that has missed an erasure brings back a watch list and a subscription, which the erasure could not end.
func TestListsFromBeforeAnErasureDoNotCount(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		w := n.startSpeaking(2, env.AfterFirstRelease)[0]
		var host hosted
		w.HostSubscriptions(SubscriptionHost{Take: host.take})
		u := n.userOn("n1", "maker")
		_, err := w.Subscribe(t.Context(), u, subscriptionTo("one", bob))
		testkit.Must(t, err)
		d := w.connect(u, "desk")
		d.add(alice)
		d.link.Closed()
		wait(EndpointGrace + time.Minute)

		_, err = w.node.Request(t.Context(), cluster.User(u), &messages.Erase{})
		testkit.Must(t, err)
		if list, err := w.Subscriptions(t.Context(), u); len(list) != 0 || err != nil {
			t.Errorf("subscriptions %v, %v", list, err)
		}
		wait(time.Second)
		if last, _ := host.newest(); last.Value != nil {
			t.Errorf("the receiver is still called: %+v", last)
		}
		if a := w.connect(u, "desk").add(bob); a.Watching != 1 {
			t.Errorf("the endpoint watches %d users, want only the new one", a.Watching)
		}
	})
}
