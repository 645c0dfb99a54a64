package actors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"testing"
	"time"

	"rollcall/actors/internal/env"
	"rollcall/actors/internal/write"
	"rollcall/cluster"
	"rollcall/internal/base/inbound"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/presence"
)

// failover is a user of the third of three nodes, with a phone at the second.
type failover struct {
	*network
	old, live *peerNode // the gateway that the client has given up, and the one that it uses
	user      presence.UserID
	phone     *device
}

func inFailover(t *testing.T, f func(s *failover)) {
	inNetwork(t, func(t *testing.T, n *network) {
		nodes := n.startSpeaking(3, cluster.StampedWrites)
		s := &failover{network: n, old: nodes[0], live: nodes[1], user: n.userOn("n3", "writer")}
		s.phone = s.live.connect(s.user, "phone")
		wait(time.Second)
		f(s)
	})
}

func (s *failover) must(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// everything describes all that the writes here can change.
func (s *failover) everything() string {
	ctx, state := s.t.Context(), s.live.read(s.user, s.user).State
	blocks, err := s.live.Blocks(ctx, s.user)
	s.must(nil, err)
	subscriptions, err := s.live.Subscriptions(ctx, s.user)
	s.must(nil, err)
	list, err := env.Ask[*messages.Subscribed](ctx, s.live.env, cluster.User(s.user), &messages.Subscribe{Endpoint: "phone"})
	s.must(nil, err)
	var expires []int64
	for _, e := range subscriptions {
		expires = append(expires, e.Expires)
	}
	return fmt.Sprintf("%v, note %q, location %v, blocks %v, subscriptions until %v, list %v, privacy %v",
		state.Activity, state.Note.Content, state.Location, blocks, expires, list.Targets, s.live.Policy(home).Privacy)
}

func clearOf(k presence.Key) Publish {
	return Publish{Device: "dev", Mutations: []presence.Mutation{{Op: presence.Clear, Key: k}}}
}

func deviceState(a presence.Availability, act presence.Activity) Publish {
	p := put(presence.SessionKey("phone"), presence.Session{Availability: a, Activity: act, Leased: true}, time.Now().Add(LeaseTime))
	p.Device = "phone"
	return p
}

func publishing(p Publish) write.Request { return (&write.Outgoing{Publish: p}).Message }

func privacy(on bool) presence.Policy {
	p := presence.DefaultPolicy(home)
	p.Privacy = on
	return p
}

func settingPolicy(p presence.Policy, ifMatch ...uint64) write.Request {
	wire, _ := messages.FromPolicy(p)
	return func(at *messages.WriteStamp) any {
		return &messages.SetPolicy{Policy: wire, IfMatch: ifMatch, Write: at}
	}
}

// staleWrites are pairs of a write that is held up, and the later one that must stay.
var staleWrites = map[string]func(s *failover) (held write.Request, later func()){
	"note": func(s *failover) (write.Request, func()) {
		return publishing(note("X")), func() { s.live.publish(s.user, note("Y")) }
	},
	"the same note again": func(s *failover) (write.Request, func()) {
		s.live.publish(s.user, note("Y"))
		return publishing(note("X")), func() { s.live.publish(s.user, note("Y")) }
	},
	"the same device state again": func(s *failover) (write.Request, func()) {
		s.phone.publishSession(1, presence.Available, presence.ActAvailable)
		return publishing(deviceState(presence.Busy, presence.ActInACall)), func() { s.phone.publishSession(2, presence.Available, presence.ActAvailable) }
	},
	"the refused clear of a missing session": func(s *failover) (write.Request, func()) {
		return publishing(s.live.busy()), func() {
			p := clearOf(presence.SessionKey("s1"))
			p.Mutations[0].MustExist = true
			if _, err := s.live.Publish(s.t.Context(), s.user, p); !errors.Is(err, messages.ErrNoSession) {
				s.t.Errorf("the clear of nothing: %v", err)
			}
		}
	},
	"block": func(s *failover) (write.Request, func()) {
		return publishing(clearOf(presence.BlockKey(bob))), func() { s.live.publish(s.user, put(presence.BlockKey(bob), presence.Block{}, time.Time{})) }
	},
	"erasure": func(s *failover) (write.Request, func()) {
		s.live.publish(s.user, s.live.busy())
		return publishing(note("X")), s.erase
	},
	"erasure of an unknown user": func(s *failover) (write.Request, func()) { return publishing(note("X")), s.erase },
	"erasure and a list":         func(s *failover) (write.Request, func()) { return watching(bob), s.erase },
	"note after an erasure": func(s *failover) (write.Request, func()) {
		return func(at *messages.WriteStamp) any { return &messages.Erase{Write: at} }, func() { s.live.publish(s.user, note("Y")) }
	},
	"list": func(s *failover) (write.Request, func()) { return watching(bob), func() { s.phone.add(carol) } },
	"the same list again": func(s *failover) (write.Request, func()) {
		s.phone.add(carol)
		return watching(bob), func() { s.phone.add(carol) }
	},
	"bye and a list": func(s *failover) (write.Request, func()) { return watching(bob), s.bye },
	"bye without a session": func(s *failover) (write.Request, func()) {
		return publishing(deviceState(presence.Busy, presence.ActInACall)), s.bye
	},
	"renewal": func(s *failover) (write.Request, func()) {
		s.must(s.live.Subscribe(s.t.Context(), s.user, subscriptionTo("one", bob)))
		soon := time.Now().Add(10 * time.Minute)
		return func(at *messages.WriteStamp) any {
				return &messages.RenewSubscription{Id: "one", Expires: soon.UnixMilli(), Write: at}
			},
			func() { s.must(s.live.Renew(s.t.Context(), s.user, Renewal{ID: "one", Until: soon.Add(time.Minute)})) }
	},
	"deleted subscription": func(s *failover) (write.Request, func()) {
		e := subscriptionTo("one", bob)
		s.must(s.live.Subscribe(s.t.Context(), s.user, e))
		return func(at *messages.WriteStamp) any {
				return &messages.KeepSubscription{Element: messages.FromElement(e), Write: at}
			},
			func() { s.must(s.live.Renew(s.t.Context(), s.user, Renewal{ID: "one", End: true})) }
	},
	"policy": func(s *failover) (write.Request, func()) {
		return settingPolicy(privacy(false)), func() { s.must(s.live.SetPolicy(s.t.Context(), privacy(true))) }
	},
}

func watching(u presence.UserID) write.Request {
	return func(at *messages.WriteStamp) any {
		return &messages.Subscribe{Endpoint: "phone", Replace: true, Add: messages.FromUsers([]presence.UserID{u}), Write: at}
	}
}

// erase leaves out the history, which these nodes do not keep.
func (s *failover) erase() {
	s.must(write.Send[write.Answer](s.t.Context(), s.live.writes, cluster.User(s.user), func(at *messages.WriteStamp) any {
		return &messages.Erase{Write: at}
	}))
}

func (s *failover) bye() {
	s.must(nil, s.phone.link.Bye(9))
	wait(100 * time.Millisecond)
	if s.phone.reason() != CloseEnded {
		s.t.Fatalf("the bye has closed the connection for %v", s.phone.reason())
	}
}

// A delayed write replaces no later one, at the same owner or at its successor. The gateway that is still waiting for
// it does not stamp it again.
func TestDelayedWriteReplacesNoLaterOne(t *testing.T) {
	testkit.Slow(t)
	for _, name := range testkit.Cases(slices.Sorted(maps.Keys(staleWrites))...) {
		pair := staleWrites[name]
		t.Run(name, func(t *testing.T) {
			inFailover(t, func(s *failover) {
				held, later := pair(s)
				wait(time.Second)
				w, to := s.old.writes.Own(), cluster.User(s.user)
				if _, ok := held(nil).(*messages.SetPolicy); ok {
					to = cluster.Tenant(home)
				}
				wait(time.Second)
				later()
				wait(time.Second)
				want := s.everything()
				for _, owner := range []string{"the owner", "its successor"} {
					if _, err := write.SendStamped[write.Answer](s.t.Context(), s.old.writes, &w, to, held); err == nil {
						t.Errorf("%s has acknowledged it", owner)
					}
					if got := s.everything(); got != want {
						t.Errorf("after %s got it: %s\nwant: %s", owner, got, want)
					}
					s.kill("n3")
					s.members("n1", "n2")
					wait(3 * time.Second)
				}
			})
		})
	}
}

// A write that reaches an owner twice is acknowledged twice, and counts once.
func TestRepeatedWriteIsAcknowledged(t *testing.T) {
	testkit.Slow(t)
	for _, name := range testkit.Cases(slices.Sorted(maps.Keys(staleWrites))...) {
		pair := staleWrites[name]
		t.Run(name, func(t *testing.T) {
			inFailover(t, func(s *failover) {
				request, _ := pair(s)
				wait(time.Second)
				at, to := write.FromStamp(s.old.writes.Own().Stamp), cluster.User(s.user)
				if _, ok := request(nil).(*messages.SetPolicy); ok {
					to, request = cluster.Tenant(home), settingPolicy(privacy(true), 0)
				}
				var results []string
				for range 2 {
					a, err := env.Ask[write.Answer](s.t.Context(), s.old.env, to, request(at))
					s.must(nil, errors.Join(err, a.GetError().Err()))
					wait(time.Second)
					results = append(results, s.everything())
				}
				if results[0] != results[1] {
					t.Errorf("first: %s\nthen: %s", results[0], results[1])
				}
			})
		})
	}
}

// A gateway whose clock differs by more than the cluster makes up for loses no write.
func TestWritesOfGatewaysWithWrongClocks(t *testing.T) {
	testkit.Slow(t)
	for _, off := range []time.Duration{-time.Hour, -3 * time.Second, 3 * time.Second, time.Hour} {
		inFailover(t, func(s *failover) {
			s.live.fast(home)
			s.nodes["n3"].fast(home)
			s.live.env.Latest = func(now time.Time) time.Time { return now.Add(off) }
			for i, at := range []*peerNode{s.old, s.live, s.live, s.old, s.live} {
				text := fmt.Sprint("note ", i)
				at.publish(s.user, note(text))
				if got := s.old.read(s.user, s.user); got.State.Note.Content != text || got.Version.Millis() > time.Now().Add(presence.MaxAhead).UnixMilli() {
					t.Errorf("clock off by %v: %q was acknowledged, read is %q under %v", off, text, got.State.Note.Content, got.Version)
				}
			}
		})
	}
}

// Of several writers that expect the same version, exactly one succeeds, whatever their gateways know.
func TestOwnerChecksIfMatch(t *testing.T) {
	testkit.Slow(t)
	inFailover(t, func(s *failover) {
		for round := range 5 {
			version := s.live.Policy(home).Version
			results := make(chan error)
			for _, p := range s.nodes {
				go func() {
					policy := privacy(true)
					policy.Org = fmt.Sprint(p.id, "-", round)
					_, err := p.SetPolicyIf(s.t.Context(), policy, []presence.Version{version + 1000, version})
					results <- err
				}()
			}
			succeeded := 0
			for range s.nodes {
				if err := <-results; err == nil {
					succeeded++
				} else if !errors.Is(err, ErrPolicyVersion) {
					t.Error(err)
				}
			}
			if succeeded != 1 {
				t.Errorf("round %d: %d writers succeeded", round, succeeded)
			}
			wait(time.Second)
		}
	})
}

func TestDelayedRevocationReplacesNoLaterOne(t *testing.T) {
	testkit.Slow(t)
	inFailover(t, func(s *failover) {
		s.live.revoke(bob, &messages.Revocation{})
		wait(time.Second)
		held := inbound.NewContext(s.t.Context(), inbound.Request{SentAt: time.Now()})
		wait(time.Second)
		s.live.revoke(bob, &messages.Revocation{})
		lift := &messages.Revocation{Tenant: home[:], Mri: bob.MRI, Lifted: true}
		if err := s.live.data.Revocations.StampContext(held, lift); !errors.Is(err, messages.ErrMoved) {
			t.Errorf("the stale lifting: %v", err)
		}
	})
}

// A request from the network may have waited through a stall until shortly after it.
func TestWritesAreRefusedAfterAStall(t *testing.T) {
	testkit.Slow(t)
	inFailover(t, func(s *failover) {
		remote := inbound.NewContext(context.Background(), inbound.Request{Remote: true})
		s.must(s.live.Publish(remote, s.user, note("before")))
		s.live.env.Stalls.Detector.Beat(-time.Hour)
		if _, err := s.live.Publish(remote, s.user, note("during")); !errors.Is(err, messages.ErrMoved) {
			t.Errorf("a request that waited: %v", err)
		}
		if got := s.live.read(s.user, s.user).State.Note.Content; got != "before" {
			t.Errorf("the note is %q", got)
		}
		wait(write.BlindWakeMargin + time.Millisecond)
		s.must(s.live.Publish(remote, s.user, note("after")))
	})
}

// helloOpenedEarlier attaches the phone on a connection that was opened three seconds ago.
func (s *failover) helloOpenedEarlier(at *peerNode) (*device, error) {
	d := at.device(s.user, "phone")
	d.speak()
	link, err := at.Attach(s.t.Context(), Attach{Key: d.key, Conn: d, Opened: time.Now().Add(-3 * time.Second)})
	d.mu.Lock()
	defer d.mu.Unlock()
	d.link = link
	return d, err
}

// Late messages about an older connection do not end the newer one, its session or its list.
func TestOlderConnectionDoesNotEndTheNewerOne(t *testing.T) {
	testkit.Slow(t)
	for name, late := range map[string]func(s *failover){
		"hello at another gateway": func(s *failover) { s.must(s.helloOpenedEarlier(s.old)) },
		"hello at the same gateway": func(s *failover) {
			if _, err := s.helloOpenedEarlier(s.live); !errors.Is(err, messages.ErrMoved) {
				s.t.Errorf("the old hello: %v", err)
			}
		},
		"notice of a connection in between": func(s *failover) {
			s.live.tellSelf(&messages.Superseded{
				User: messages.FromUser(s.user), Endpoint: "phone", Attached: time.Now().Add(-3 * time.Second).UnixMilli(),
			})
		},
		"end of the list": func(s *failover) {
			s.must(write.Send[write.Answer](s.t.Context(), s.old.writes, cluster.User(s.user), func(at *messages.WriteStamp) any {
				return &messages.Subscribe{Endpoint: "phone", End: true, Gateway: s.old.self.Name(), Attached: 1, Write: at}
			}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFailover(t, func(s *failover) {
				s.phone.publishSession(1, presence.Busy, presence.ActInACall)
				s.phone.add(bob)
				want := s.everything()
				late(s)
				wait(2 * time.Minute)
				if got := s.everything(); got != want || s.phone.reason() != 0 {
					t.Errorf("closed for %v, with %s\nwant: %s", s.phone.reason(), got, want)
				}
			})
		})
	}
}

// A gateway that has not noticed that its device has left does not bring back the session after the
// device has signed out elsewhere.
func TestSignOutIsNotUndoneByAnOldGateway(t *testing.T) {
	testkit.Slow(t)
	inFailover(t, func(s *failover) {
		s.phone.publishSession(1, presence.Busy, presence.ActInACall)
		s.old.publish(s.user, clearOf(presence.SessionKey("phone")))
		wait(2 * LeaseTime)
		if got := s.old.read(s.user, s.user).State.Availability; got != presence.Offline {
			t.Errorf("the user is %v", got)
		}
	})
}

// A bye is answered only when it is stored.
func TestByeThatIsNotStoredFails(t *testing.T) {
	testkit.Slow(t)
	inFailover(t, func(s *failover) {
		s.losing(func(_, to string, _ *messages.Envelope) bool { return to == "n3" })
		s.must(nil, s.phone.link.Bye(9))
		wait(2 * RequestTimeout)
		s.phone.mu.Lock()
		defer s.phone.mu.Unlock()
		if a := s.phone.answers[9]; !errors.Is(a.Err, messages.ErrTimeout) || s.phone.closed != CloseGoingAway {
			t.Errorf("answered with %v, closed for %v", a.Err, s.phone.closed)
		}
	})
}

// Of two different writes with the same time, as those of one batch, the second is not taken for a
// repetition of the first.
func TestDifferentWritesWithTheSameTimeAreNotTakenForRepeats(t *testing.T) {
	testkit.Slow(t)
	subscribe := func(ctx context.Context, s *failover) {
		s.must(s.live.Subscribe(ctx, s.user, subscriptionTo("one", bob)))
	}
	publish := func(p Publish) func(context.Context, *failover) {
		return func(ctx context.Context, s *failover) { s.must(s.live.Publish(ctx, s.user, p)) }
	}
	watch := func(u presence.UserID) func(context.Context, *failover) {
		return func(ctx context.Context, s *failover) {
			s.must(s.old.WatchAt(ctx, s.user, s.phone.welcome().Address, WatchChange{Add: []presence.UserID{u}}))
		}
	}
	policy := func(on bool) func(context.Context, *failover) {
		return func(ctx context.Context, s *failover) { s.must(s.live.SetPolicy(ctx, privacy(on))) }
	}
	for name, writes := range map[string][]func(context.Context, *failover){
		"notes":    {publish(note("1")), publish(note("2")), publish(clearOf(presence.NoteKey)), publish(note("3"))},
		"blocks":   {publish(put(presence.BlockKey(bob), presence.Block{}, time.Time{})), publish(clearOf(presence.BlockKey(bob)))},
		"lists":    {watch(bob), watch(carol)},
		"policies": {policy(true), policy(false)},
		"subscriptions": {subscribe, func(ctx context.Context, s *failover) {
			s.must(s.live.Renew(ctx, s.user, Renewal{ID: "one", Until: time.Now().Add(time.Minute)}))
		}, func(ctx context.Context, s *failover) {
			s.must(s.live.Renew(ctx, s.user, Renewal{ID: "one", End: true}))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inFailover(t, func(s *failover) {
				before := s.everything()
				ctx := inbound.NewContext(s.t.Context(), inbound.Request{SentAt: time.Now()})
				for i, w := range writes {
					w(ctx, s)
					after := s.everything()
					if after == before {
						t.Errorf("write %d was acknowledged and changed nothing: %s", i, after)
					}
					before = after
				}
			})
		})
	}
}

// A second erasure with the same time as the first is not acknowledged if it would leave the data written in between.
func TestErasuresWithTheSameTime(t *testing.T) {
	inFailover(t, func(s *failover) {
		ctx := inbound.NewContext(s.t.Context(), inbound.Request{SentAt: time.Now()})
		erase := func() (write.Answer, error) {
			return write.Send[write.Answer](ctx, s.live.writes, cluster.User(s.user), func(at *messages.WriteStamp) any { return &messages.Erase{Write: at} })
		}
		s.must(erase())
		s.must(s.live.Publish(ctx, s.user, note("between")))
		if _, err := erase(); err == nil && s.live.read(s.user, s.user).State.Note.Content != "" {
			t.Error("the erasure was acknowledged, and the note is still there")
		}
	})
}

// A list change with a client's timestamp keeps its order when another gateway forwards it.
func TestDatedWatchAtAnotherGateway(t *testing.T) {
	inFailover(t, func(s *failover) {
		held := inbound.NewContext(s.t.Context(), inbound.Request{SentAt: time.Now()})
		wait(10 * time.Millisecond)
		s.phone.add(bob)
		a, err := s.old.WatchAt(held, s.user, s.phone.welcome().Address, WatchChange{Remove: []presence.UserID{bob}})
		if !errors.Is(err, messages.ErrMoved) {
			t.Errorf("the stale change was answered with %+v, %v", a, err)
		}
	})
}

// A gateway of an earlier release with a slow clock makes a new connection look older than the one
// before. The device's own publish shows where it is, so its renewals count.
func TestPublishMovesTheDeviceToAGatewayWithASlowClock(t *testing.T) {
	testkit.Slow(t)
	inFailover(t, func(s *failover) {
		s.phone.link.Closed()
		d, err := s.helloOpenedEarlier(s.old)
		s.must(nil, err)
		d.publishSession(1, presence.Busy, presence.ActInACall)
		wait(3 * LeaseTime)
		if got := s.live.read(s.user, s.user).State.Availability; got != presence.Busy {
			t.Errorf("the connected device is %v", got)
		}
	})
}

func TestNoRestampAfterTheConnectionHasEnded(t *testing.T) {
	w := start(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	stamped, err := w.NewWrite(inbound.Request{Remote: true, Socket: inbound.SocketOf(conn)})
	if err != nil {
		t.Fatal(err)
	}
	overtaken := &messages.Status{Restamp: uint64(stamped.Stamp.Version + 1)}
	_, whileOpen := w.writes.Restamp(stamped, overtaken)
	_ = conn.Close()
	if _, afterwards := w.writes.Restamp(stamped, overtaken); !whileOpen || afterwards {
		t.Errorf("restamped while the connection is open: %v, after its end: %v", whileOpen, afterwards)
	}
}
