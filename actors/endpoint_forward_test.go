package actors

import (
	"context"
	"errors"
	"testing"
	"time"

	"rollcall/actors/internal/endpoint"
	"rollcall/cluster"
	"rollcall/internal/base/inbound"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// inForwarding is inFailover with members that forward requests. s.old is the gateway without the endpoint.
func inForwarding(t *testing.T, f func(s *failover)) {
	inFailover(t, func(s *failover) {
		s.speak(ForwardProtocol, "n1", "n2", "n3")
		f(s)
	})
}

func (s *failover) speak(protocol uint32, ids ...string) {
	for _, id := range ids {
		s.nodes[id].self.Protocol = protocol
	}
	s.members("n1", "n2", "n3")
	s.settle()
}

func (s *failover) publishAt(ctx context.Context, at *peerNode, a presence.Availability, act presence.Activity) error {
	_, err := at.PublishAt(ctx, s.user, []string{"phone"}, deviceState(a, act))
	return err
}

func (s *failover) shows(want presence.Availability) {
	s.t.Helper()
	if got := s.live.read(s.user, s.user).State.Availability; got != want {
		s.t.Errorf("the user is %v, want %v", got, want)
	}
}

func (s *failover) wantsError(err error, want *messages.Error) {
	s.t.Helper()
	if !errors.Is(err, want) || (want.RetryAfter > 0) != (messages.ErrorOf(err).RetryAfter > 0) {
		s.t.Errorf("got %v, want %s", err, want.Code)
	}
}

// The session lives with the endpoint, also if the owner had forgotten the endpoint before the publish.
func TestDevicePublishAtAnotherGateway(t *testing.T) {
	testkit.Slow(t)
	inForwarding(t, func(s *failover) {
		wait(20 * time.Minute)
		s.must(nil, s.publishAt(s.t.Context(), s.old, presence.Busy, presence.ActInACall))
		wait(3 * LeaseTime)
		s.shows(presence.Busy)
		s.phone.link.Closed()
		wait(20 * time.Second)
		s.shows(presence.Offline)
	})
}

// An endpoint that waits for its client must not take the publish from the one that is connected.
func TestDevicePublishPrefersTheConnectedEndpoint(t *testing.T) {
	testkit.Slow(t)
	inForwarding(t, func(s *failover) {
		s.losing(func(from, to string, e *messages.Envelope) bool { // the old endpoint is not superseded
			return from == "n3" && to == "n2" && len(e.Routed) > 0 && e.Routed[0].Type == "rollcall.v1.Superseded"
		})
		s.phone.link.Closed()
		s.old.connect(s.user, "phone")
		wait(time.Second)
		s.must(s.live.EndpointOf(s.phone.key))
		s.must(nil, s.publishAt(s.t.Context(), s.live, presence.Busy, presence.ActInACall))
		wait(3 * LeaseTime)
		s.shows(presence.Busy)
	})
}

func TestDevicePublishAcceptsAnotherSpellingOfTheID(t *testing.T) {
	inForwarding(t, func(s *failover) {
		tablet := s.live.connect(s.user, "TABLET")
		p := deviceState(presence.Busy, presence.ActInACall)
		p.Mutations[0].Key = presence.SessionKey("tablet")
		s.must(s.old.PublishAt(s.t.Context(), s.user, []string{"tablet", "TABLET"}, p))
		s.must(nil, tablet.link.Bye(1))
		wait(time.Second)
		s.shows(presence.Offline)
	})
}

// A forwarded publish that is held up replaces no later one: not at the owner, and not in the
// endpoint, which repeats its session to the next owner.
func TestDelayedForwardedPublishReplacesNoLaterOne(t *testing.T) {
	testkit.Slow(t)
	for name, ownerAnswers := range map[string]bool{"the owner answers": true, "the owner dies": false} {
		t.Run(name, func(t *testing.T) {
			inForwarding(t, func(s *failover) {
				held := inbound.NewContext(s.t.Context(), inbound.Request{SentAt: time.Now()})
				wait(time.Second)
				s.phone.publishSession(1, presence.Away, presence.ActAway)
				wait(time.Second)
				if !ownerAnswers {
					s.kill("n3")
				}
				s.wantsError(s.publishAt(held, s.old, presence.Busy, presence.ActInACall), messages.ErrMoved)
				if !ownerAnswers {
					s.members("n1", "n2")
				}
				wait(2 * LeaseTime)
				s.shows(presence.Away)
			})
		})
	}
}

// Only the gateway at which a write arrived knows that its refusal was prompt, and may stamp it again.
func TestForwardedWritesAreRestampedWhereTheyArrived(t *testing.T) {
	testkit.Slow(t)
	inForwarding(t, func(s *failover) {
		ahead := s.live.writes.Own()
		ahead.Stamp.Version += presence.Version(time.Second.Milliseconds() << 16)
		s.must(nil, s.phone.link.Stamped(ahead).Publish(1, deviceState(presence.Away, presence.ActAway)))
		s.must(nil, s.phone.link.Stamped(ahead).Watch(2, WatchChange{Add: []presence.UserID{bob}}))
		wait(100 * time.Millisecond)
		s.must(nil, s.publishAt(s.t.Context(), s.old, presence.Busy, presence.ActInACall))
		s.shows(presence.Busy)
		a, err := s.old.WatchAt(s.t.Context(), s.user, s.phone.welcome().Address, WatchChange{Add: []presence.UserID{carol}})
		if err != nil || a.Watching != 2 {
			t.Errorf("%+v, %v", a, err)
		}
	})
}

func TestAckAtAnotherGateway(t *testing.T) {
	inForwarding(t, func(s *failover) {
		s.phone.setDeaf(true)
		s.phone.add(bob)
		wait(100 * time.Millisecond)
		at := s.phone.welcome().Address
		s.wantsError(s.old.AckAt(s.t.Context(), carol, at, 1), messages.ErrBadID)
		s.must(nil, s.old.AckAt(s.t.Context(), s.user, at, 1))
		wait(10 * time.Second)
		if batches, _, _ := s.phone.count(); batches != 1 {
			t.Errorf("the batch came %d times", batches)
		}
	})
}

// "No such endpoint" is final, so it is returned only when every gateway has answered.
func TestEndpointIsNotFoundOnlyIfAllGatewaysAnswer(t *testing.T) {
	testkit.Slow(t)
	inForwarding(t, func(s *failover) {
		ctx, busy := s.t.Context(), deviceState(presence.Busy, presence.ActInACall)
		_, err := s.old.PublishAt(ctx, carol, []string{"phone"}, busy)
		s.wantsError(err, messages.ErrBadID)

		s.speak(cluster.StampedWrites, "n2")
		s.wantsError(s.publishAt(ctx, s.old, presence.Busy, presence.ActInACall), messages.ErrOldMember)
		s.wantsError(s.old.AckAt(ctx, s.user, s.phone.welcome().Address, 1), messages.ErrOldMember)

		s.speak(ForwardProtocol, "n2")
		s.kill("n2")
		s.wantsError(s.publishAt(ctx, s.old, presence.Busy, presence.ActInACall), messages.ErrMoved)
	})
}

func TestWelcomeCountsAnInheritedList(t *testing.T) {
	inForwarding(t, func(s *failover) {
		s.phone.add(bob, carol)
		hello := func(at *peerNode) Attached {
			d := at.device(s.user, "phone")
			d.setDeaf(true)
			s.must(at.Attach(s.t.Context(), Attach{Key: d.key, Conn: d, CountList: true}))
			return d.welcome()
		}
		if w := hello(s.old); w.Watching != 2 || w.Resumed {
			t.Errorf("welcome %+v", w)
		}
		wait(time.Second)
		s.kill("n3")
		began := time.Now()
		if hello(s.live); time.Since(began) > endpoint.InheritTimeout {
			t.Errorf("the welcome waited %v for a silent owner", time.Since(began))
		}
	})
}
