package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"syscall"
	"time"

	"rollcall/client"
	"rollcall/test/nodetest"
)

type story struct {
	name  string
	about string
	tell  func(*stage)
	phone bool   // the device is Mobile, and otherwise Desktop
	needs string // one of optionalParts, or empty
}

var optionalParts = []string{"quiet", "rooms"}

var stories = []story{
	{name: "states", about: "first states and changes are shown, and a mere watcher is Offline", tell: states},
	{name: "burst", about: "after a burst of changes the newest states are shown", tell: burst},
	{name: "long-list", about: "a list of 1,000 with one bad id is shown, also at another node", tell: longList},
	{name: "changed-list", about: "users join and leave the list", tell: changedList},
	{name: "device", about: "others see each state of the device", tell: device},
	{name: "rate", about: "a publish that is refused for its rate is right in the end", tell: rate},
	{name: "activity", about: "input ends fading, and frequent input does no harm", tell: activity},
	{name: "idle", about: "a reconnect does not count as input", tell: idle},
	{name: "cut", about: "a cut connection causes no Offline", tell: cut},
	{name: "outage", about: "after outages beyond the grace, device and list are back", tell: outage},
	{name: "offline-changes", about: "changes without a connection arrive with the next one", tell: offlineChanges},
	{name: "back-off", about: "reconnects slow down, but not too far", tell: backOff},
	{name: "dead-address", about: "an address that never answers is given up", tell: deadAddress},
	{name: "hang", about: "a node that hangs is left without an Offline", tell: hang},
	{name: "kill", about: "a node that is killed is left without an Offline", tell: kill},
	{name: "drain", about: "a node that shuts down is left without an Offline", tell: drain},
	{name: "token-expiry", about: "a token that expires is replaced without an Offline", tell: tokenExpiry},
	{name: "token-withdrawn", about: "a withdrawn token is replaced without an Offline", tell: tokenWithdrawn},
	{name: "token-service", about: "the client outlasts a token service that fails", tell: tokenService},
	{name: "lock-out", about: "a user who is locked out sees stale states, and does not hammer the node", tell: lockOut},
	{name: "operator", about: "a connection that an operator closes stays closed", tell: operator},
	{name: "same-endpoint", about: "the client yields when its endpoint connects elsewhere", tell: sameEndpoint},
	{name: "background", about: "a phone in the background is Away, without a connection", tell: background, phone: true},
	{name: "background-offline", about: "a phone that has lost its connection goes to the background too", tell: backgroundOffline, phone: true},
	{name: "foreground", about: "back in the foreground, all is current after one round trip", tell: foreground, phone: true},
	{name: "sign-out", about: "a sign-out ends the device at once", tell: signOut},
	{name: "sign-out-offline", about: "a sign-out without a connection is final too", tell: signOutOffline},
	{name: "sign-out-background", about: "a sign-out ends the time in the background", tell: signOutBackground, phone: true},
	{name: "quiet", about: "changes wait while nobody looks, and come when somebody does", tell: quiet, needs: "quiet"},
	{name: "rooms", about: "a room's members are shown, also at another node", tell: rooms, needs: "rooms"},
}

const (
	usualGrace = 15 * time.Second
	shortGrace = 5 * time.Second // the shortest that a policy may have
	// noticeTime is how long the cluster may take to act on a lost connection or node.
	noticeTime = 5 * time.Second
	// stillTime is how long a client must do nothing to show that it has stopped: a first reconnect comes within a second.
	stillTime = 4 * time.Second
	// A client that backs off connects about 7 times in backOffTime. Chance makes that more than mostAttempts less than once
	// in 100,000 runs, while a client that tries every second exceeds it.
	backOffTime  = 20 * time.Second
	mostAttempts = 16
)

// The beginnings and ends that stories share.

// arrive connects the client as a device that is in a call, and that watches alice, who is busy.
func (s *stage) arrive() {
	s.change("alice", busy)
	s.connect()
	s.publish(inACall)
	s.watch("alice")
	s.await(ruleHello, s.connected(), s.seenAs(inACall), s.shows(busy, "alice"))
}

// arriveAt is like arrive for a client that has two addresses, and connects to the first.
func (s *stage) arriveAt(n *node) (first, second *proxy) {
	first = s.address(n)
	second = s.address(s.cluster.store)
	second.set(refusing)
	s.arrive()
	second.set(passing)
	return first, second
}

// survives requires that nobody notices a fault: the client comes back, and its device is never shown otherwise, also not when
// the session of its old connection would end. fault returns when the client can know of it.
func (s *stage) survives(fault func()) {
	unchanged := s.staysSeen()
	fault()
	graceEnds := time.Now().Add(usualGrace + noticeTime)
	s.change("alice", presenting)
	s.awaitAfterReconnect(s.shows(presenting, "alice"))
	s.hold(time.Until(graceEnds), ruleHello, unchanged)
	s.goesOn(ruleChanges)
}

// awaitAfterReconnect waits for what a new connection must bring, and blames the hello only if there is such a connection.
func (s *stage) awaitAfterReconnect(c claim) {
	if seen, ok := s.comesTrue(patience, c); !ok {
		s.hold(0, ruleReconnect, s.connected())
		s.fail(ruleHello, c.within(patience), seen)
	}
}

// goesOn requires that changes pass in both directions.
func (s *stage) goesOn(r rule) {
	s.change("alice", away)
	s.publish(busy)
	s.await(r, s.shows(away, "alice"), s.seenAs(busy), s.connected())
}

// loses waits until the client has lost the connection that it had before the fault.
func (s *stage) loses(r rule, fault func()) {
	kept := s.keepsConnection()
	fault()
	s.await(r, claim{"the client says that it has lost its connection", func() (string, bool) {
		_, still := kept.check()
		return "it has not said so", !still
	}})
}

func (s *stage) stops(r rule) {
	s.await(r, s.ended(), s.noSocket())
	s.hold(stillTime, r, s.connectsAtMost(0))
}

func (s *stage) shortenGrace() { s.setPolicy(func(p *client.Policy) { p.Grace = shortGrace }) }

// fade lets the device turn Away, soon and for lack of input.
func (s *stage) fade() {
	s.setPolicy(func(p *client.Policy) {
		p.IdleAfter = 5 * time.Second
		p.AwayAfter = 6 * time.Second
	})
	s.publish(available)
	s.await(ruleInput, s.seenAs(away))
}

func crowd(size int) []string {
	users := make([]string, size)
	for i := range users {
		users[i] = fmt.Sprintf("user-%04d", i)
	}
	return users
}

// Watching.

func states(s *stage) {
	s.change("auth0|42", inACall)
	s.change("zoë", presenting)
	absent := s.staysSeen()
	many := crowd(40) // more batches than a node sends without an acknowledgement
	s.connect()
	s.watch(append([]string{"auth0|42", "zoë"}, many...)...)
	s.await(ruleHello, s.connected())
	s.await(ruleBatches, s.shows(inACall, "auth0|42"), s.shows(presenting, "zoë"), s.shows(offline, many...))
	for _, user := range many {
		s.change(user, busy)
		s.await(ruleBatches, s.shows(busy, user))
	}
	s.hold(time.Second, ruleHello, absent)
}

func burst(s *stage) {
	many := crowd(20)
	s.connect()
	s.watch(many...)
	s.await(ruleBatches, s.shows(offline, many...))
	for _, next := range []state{available, busy, away, presenting, inACall} {
		for _, user := range many {
			s.change(user, next)
		}
	}
	s.await(ruleBatches, s.shows(inACall, many...))
	s.hold(3*time.Second, ruleBatches, s.shows(inACall, many...)) // a batch may be sent again
}

func longList(s *stage) {
	first, _ := s.arriveAt(s.cluster.gateway)
	many := crowd(999)
	s.watch(slices.Concat(many[:500], []string{"8:orgid:not an id"}, many[500:])...)
	s.await(ruleBatches, s.shows(offline, many...))

	s.takeDown(first)
	some := []string{many[0], many[499], many[500], many[998]}
	for _, user := range some {
		s.change(user, busy)
	}
	s.awaitAfterReconnect(s.shows(busy, some...))
}

func changedList(s *stage) {
	s.change("bob", busy)
	s.change("carol", busy)
	s.arrive()
	s.watch("alice", "bob")
	s.await(ruleChanges, s.shows(busy, "bob"))
	s.watch("bob", "carol")
	s.await(ruleChanges, s.shows(busy, "carol"))

	s.change("alice", away)
	s.change("bob", away)
	s.await(ruleChanges, s.shows(away, "bob"))
	unwatched := s.shows(busy, "alice")
	unwatched.text = "the client gets no change of alice, who has left its list"
	s.hold(time.Second, ruleChanges, unwatched)

	s.watch("alice")
	s.await(ruleChanges, s.shows(away, "alice"))
}

// The device.

func device(s *stage) {
	s.arrive()
	for _, next := range []state{available, presenting, away} {
		s.publish(next)
		s.await(ruleChanges, s.seenAs(next))
	}
}

func rate(s *stage) {
	s.setPolicy(func(p *client.Policy) { // so slow that no delay of a busy machine lets the last publish through
		p.Quotas["devicePublishPerMinute"] = 10
		p.Quotas["devicePublishBurst"] = 1
	})
	s.arrive()
	s.publish(available)
	s.publish(presenting)
	s.await(ruleErrors, s.seenAs(presenting))
	s.hold(8*time.Second, ruleErrors, s.staysSeen()) // the refused state does not come at the next turn
}

func activity(s *stage) {
	s.arrive()
	s.fade()
	kept := s.keepsConnection()
	use := func() {
		s.send(command{Do: "used"})
		s.hold(50*time.Millisecond, ruleInput, kept)
	}
	back := s.seenAs(available)
	s.awaitWithin(30*time.Second+patience, ruleInput, claim{back.text, func() (string, bool) { // twice a minute is enough
		use()
		return back.check()
	}})
	for range 80 {
		use()
	}
}

func idle(s *stage) {
	first, _ := s.arriveAt(s.cluster.gateway)
	s.fade()
	faded := s.staysSeen()
	s.takeDown(first)
	s.change("alice", presenting)
	s.awaitAfterReconnect(s.shows(presenting, "alice"))
	s.hold(stillTime, ruleHello, faded)
}

// Faults of the network and of nodes.

func cut(s *stage) {
	s.arrive()
	s.survives(func() { s.cut(s.addresses[0]) })
}

func outage(s *stage) {
	s.shortenGrace()
	first, second := s.arriveAt(s.cluster.gateway)
	second.set(refusing)
	// The first node can still resume the stream, and the second has never known it.
	for _, back := range []struct {
		at    *proxy
		alice state
	}{{first, presenting}, {second, away}} {
		s.takeDown(first)
		s.await(ruleStale, s.stale())
		s.change("alice", back.alice)
		s.await(ruleReconnect, s.seenAs(offline))
		s.hold(0, ruleStale, s.stale())
		back.at.set(passing)
		s.await(ruleReconnect, s.connected())
		s.await(ruleHello, s.seenAs(inACall), s.shows(back.alice, "alice"))
	}
}

func offlineChanges(s *stage) {
	s.change("bob", away)
	s.arrive()
	s.takeDown(s.addresses[0])
	s.await(ruleStale, s.stale())
	s.publish(available)
	s.publish(presenting)
	s.watch("alice", "bob")
	s.hold(time.Second, ruleStale, s.stale())
	s.addresses[0].set(passing)
	s.await(ruleChanges, s.seenAs(presenting), s.shows(away, "bob"))
	s.hold(stillTime, ruleChanges, s.staysSeen())
}

func backOff(s *stage) {
	s.arrive()
	s.takeDown(s.addresses[0])
	s.hold(backOffTime, ruleReconnect, s.connectsAtMost(mostAttempts))
	s.addresses[0].set(passing)
	s.awaitWithin(usualGrace, ruleReconnect, s.connected()) // the longest wait is 8 s
}

func deadAddress(s *stage) {
	s.address(s.cluster.gateway).set(hanging)
	s.address(s.cluster.store)
	s.connect()
	s.await(ruleReconnect, s.connected())
}

func hang(s *stage) {
	first, _ := s.arriveAt(s.cluster.gateway)
	s.survives(func() { s.loses(rulePings, func() { first.set(hanging) }) })
}

func kill(s *stage) {
	n := s.ownGateway()
	s.arriveAt(n)
	s.survives(func() {
		s.log.add("the node is killed")
		n.Kill()
	})
}

func drain(s *stage) {
	n := s.ownGateway()
	s.arriveAt(n)
	s.survives(func() {
		s.log.add("the node shuts down")
		s.must(n.Signal(syscall.SIGTERM))
		s.must(n.Wait(startTime))
	})
}

// Tokens, and connections that a node ends on purpose.

func tokenExpiry(s *stage) {
	const life = 10 * time.Second
	s.setTokenLife(life)
	s.arrive()
	s.setTokenLife(time.Hour)
	s.survives(func() { s.wait(life) })
}

func tokenWithdrawn(s *stage) {
	s.arrive()
	s.survives(func() {
		s.loses(ruleStale, func() {
			s.log.add("the backend withdraws the token")
			s.step(func(ctx context.Context) error { return s.backend.Withdraw(ctx, me) })
		})
	})
}

func tokenService(s *stage) {
	s.failTokenRequests(3)
	s.connect()
	s.await(ruleReconnect, s.connected())
}

func lockOut(s *stage) {
	s.arrive()
	s.log.add("the backend revokes all tokens of the user")
	s.step(func(ctx context.Context) error { return s.backend.Revoke(ctx, me) })
	s.await(ruleStale, s.stale())
	slow := s.connectsAtMost(mostAttempts)
	s.hold(stillTime, ruleStale, s.stale())
	s.hold(backOffTime-stillTime, ruleReconnect, slow)
}

func operator(s *stage) {
	s.arrive()
	s.closeAsOperator()
	s.stops(ruleReconnect)
}

func (s *stage) closeAsOperator() {
	s.log.add("an operator closes the connection")
	s.step(func(ctx context.Context) error {
		query := url.Values{"tenant": {s.tenant}, "user": {me}}
		request, err := http.NewRequestWithContext(ctx, http.MethodDelete, s.cluster.store.Admin+"/admin/v1/connections?"+query.Encode(), nil)
		if err != nil {
			return err
		}
		response, err := nodetest.Operator.Do(request)
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }()
		body, err := io.ReadAll(response.Body)
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("close the connection: %s: %s", response.Status, body)
		}
		return err
	})
}

func sameEndpoint(s *stage) {
	s.arrive()
	s.log.add("the same endpoint connects elsewhere")
	s.join(me, client.Config{Server: s.cluster.gateway.URL, Endpoint: endpoint})
	s.stops(ruleReconnect)
}

// Leaving.

func (s *stage) goToBackground() {
	s.send(command{Do: "background", Seconds: 3600})
	s.await(ruleBackground, s.seenAs(away), s.noSocket())
	s.await(ruleStale, s.stale())
}

func background(s *stage) {
	s.shortenGrace()
	s.arrive()
	s.goToBackground()
	s.change("alice", presenting)
	s.hold(shortGrace+noticeTime, ruleBackground, s.staysSeen(), s.connectsAtMost(0))
	s.send(command{Do: "foreground"})
	s.await(ruleBackground, s.connected(), s.seenAs(inACall), s.shows(presenting, "alice"))
	s.goesOn(ruleBackground)
	s.goToBackground()
}

func backgroundOffline(s *stage) {
	s.shortenGrace()
	s.arrive()
	s.takeDown(s.addresses[0])
	s.await(ruleStale, s.stale())
	s.send(command{Do: "background", Seconds: 3600})
	s.hold(time.Second, ruleStale, s.stale())
	s.addresses[0].set(passing)
	s.wait(10 * time.Second) // the client may connect once more, to say where it is
	s.await(ruleBackground, s.seenAs(away, offline), s.noSocket())
	s.send(command{Do: "foreground"})
	s.await(ruleBackground, s.seenAs(inACall))
	s.goesOn(ruleBackground)
}

func foreground(s *stage) {
	first, second := s.arriveAt(s.cluster.gateway)
	s.goToBackground()
	s.change("alice", presenting)
	s.takeDown(first) // as after a long time, there is no stream to resume
	second.set(oneFlight)
	s.send(command{Do: "foreground"})
	s.await(ruleHello, s.shows(presenting, "alice"), s.seenAs(inACall))
}

func signOut(s *stage) {
	s.setPolicy(func(p *client.Policy) { p.Grace = 2 * time.Minute }) // longer than the suite waits
	s.arrive()
	s.send(command{Do: "signOut"})
	s.await(ruleSignOut, s.seenAs(offline))
	s.stops(ruleSignOut)
}

func signOutOffline(s *stage) {
	s.shortenGrace()
	s.arrive()
	s.takeDown(s.addresses[0])
	s.await(ruleStale, s.stale())
	s.send(command{Do: "signOut"})
	s.hold(time.Second, ruleStale, s.stale())
	s.addresses[0].set(passing)
	s.await(ruleSignOut, s.seenAs(offline))
	s.stops(ruleSignOut)
}

func signOutBackground(s *stage) {
	s.arrive()
	s.goToBackground()
	s.send(command{Do: "signOut"})
	s.await(ruleSignOut, s.seenAs(offline))
	s.stops(ruleSignOut)
}

// The optional parts.

// heldChange changes alice until the client is so quiet that a change does not arrive, and returns that state.
func (s *stage) heldChange() state {
	turns := []state{presenting, away, inACall}
	for i, deadline := 0, time.Now().Add(patience); time.Now().Before(deadline); i++ {
		next := turns[i%len(turns)]
		s.change("alice", next)
		s.wait(2 * time.Second)
		if _, arrived := s.shows(next, "alice").check(); !arrived {
			return next
		}
	}
	s.fail(ruleQuiet, "the node holds back the changes for a quiet client", "each has arrived within 2 s")
	return state{}
}

func quiet(s *stage) {
	const soon = 5 * time.Second // the next heartbeat would bring a change after about 20 s
	s.arrive()
	present := s.staysSeen()
	s.send(command{Do: "quiet", On: new(true)})
	s.heldChange()

	s.change("alice", available)
	s.loses(ruleStale, func() { s.cut(s.addresses[0]) })
	s.await(ruleReconnect, s.connected())
	held := s.heldChange()

	s.send(command{Do: "quiet", On: new(false)})
	s.awaitWithin(soon, ruleQuiet, s.shows(held, "alice"))
	s.change("alice", busy)
	s.awaitWithin(soon, ruleQuiet, s.shows(busy, "alice"))
	s.hold(0, ruleQuiet, present)
}

func rooms(s *stage) {
	const room = "doc:7"
	first, _ := s.arriveAt(s.cluster.gateway)
	mine, _ := s.colleague.Presence(me)
	theirs := s.colleague.State().User
	s.send(command{Do: "enterRoom", Room: room})
	s.await(ruleRooms, s.showsRoom(room, mine.User))

	s.loses(ruleStale, func() { s.takeDown(first) })
	var visit *client.Room
	s.step(func(ctx context.Context) (err error) {
		if _, err := s.colleague.Publish(ctx, client.Device{Availability: busy.availability}); err != nil {
			return err
		}
		visit, err = s.colleague.EnterRoom(ctx, room, client.RoomOptions{})
		return err
	})
	s.await(ruleRooms, s.showsRoom(room, mine.User, theirs))

	var view client.RoomView
	members := func(want int) claim {
		return claim{fmt.Sprintf("a colleague counts %d in the room", want), func() (string, bool) {
			select {
			case view = <-visit.Views():
			default:
			}
			return fmt.Sprintf("they count %d", view.Total), view.Total == want
		}}
	}
	s.await(ruleRooms, members(2))
	s.send(command{Do: "leaveRoom", Room: room})
	s.await(ruleRooms, members(1))
}
