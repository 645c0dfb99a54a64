package main

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"rollcall/internal/pause"
)

const (
	// patience is how long the suite waits for what should happen within seconds. Only a failure takes that long.
	patience  = 30 * time.Second
	pollEvery = 25 * time.Millisecond
)

// rule is the number of a rule in docs/ten-rules.md, or stands for another page.
type rule int

const (
	ruleHello rule = iota + 1
	ruleBatches
	ruleChanges
	ruleInput
	rulePings
	ruleReconnect
	ruleStale
	ruleErrors
	ruleBackground
	ruleSignOut

	ruleLines
	ruleQuiet
	ruleRooms
)

var ruleTexts = map[rule]string{
	ruleHello:      "Say everything in each hello",
	ruleBatches:    "Show each item of a batch, and acknowledge the batch",
	ruleChanges:    "Send each change of the state or the list",
	ruleInput:      "Report input",
	rulePings:      "Notice a node that hangs",
	ruleReconnect:  "Reconnect",
	ruleStale:      "Without a connection, show all items as stale",
	ruleErrors:     "Log each error frame",
	ruleBackground: "When an app goes to the background",
	ruleSignOut:    "When the user signs out",
	ruleLines:      "the lines of a driver, in test/conformance/README.md",
	ruleQuiet:      `"A quiet client" in docs/protocol.md`,
	ruleRooms:      "docs/rooms.md",
}

func (r rule) String() string {
	if r > ruleSignOut {
		return ruleTexts[r]
	}
	return fmt.Sprintf("rule %d of docs/ten-rules.md, %q", int(r), ruleTexts[r])
}

// claim is something that a story expects.
type claim struct {
	text string
	// check reports whether the claim is true now, and says what is the case.
	check func() (seen string, ok bool)
}

func (c claim) within(limit time.Duration) string {
	return fmt.Sprintf("within %.0f s, %s", limit.Seconds(), c.text)
}

// end gives the story its verdict, and does not return.
func (s *stage) end(v verdict) {
	s.result.verdict = v
	s.result.timeline = s.log.all()
	runtime.Goexit()
}

func (s *stage) fail(r rule, expected, seen string) {
	s.result.broken = r
	s.result.expected = expected
	s.result.seen = seen
	s.end(failed)
}

// must ends the story if a step of the suite itself has failed.
func (s *stage) must(err error) {
	if err != nil {
		s.result.seen = err.Error()
		s.end(spoiled)
	}
}

// await waits until each claim has been true, in their order.
func (s *stage) await(r rule, claims ...claim) {
	for _, c := range claims {
		s.awaitWithin(patience, r, c)
	}
}

func (s *stage) awaitWithin(limit time.Duration, r rule, c claim) {
	if seen, ok := s.comesTrue(limit, c); !ok {
		s.fail(r, c.within(limit), seen)
	}
}

func (s *stage) comesTrue(limit time.Duration, c claim) (seen string, ok bool) {
	deadline := time.Now().Add(limit)
	for {
		late := time.Now().After(deadline)
		if seen, ok = c.check(); ok || late {
			return seen, ok
		}
		s.tick()
	}
}

// hold requires the claims to be true all the time.
func (s *stage) hold(d time.Duration, r rule, claims ...claim) {
	for deadline := time.Now().Add(d); ; s.tick() {
		for _, c := range claims {
			if seen, ok := c.check(); !ok {
				s.fail(r, c.text, seen)
			}
		}
		if time.Now().After(deadline) {
			return
		}
	}
}

func (s *stage) wait(d time.Duration) { s.hold(d, ruleLines) }

// tick lets a moment pass. It ends the story if the driver cannot go on.
func (s *stage) tick() {
	alive := s.driver.Alive() // before the screen is read, so that it has the driver's last line
	var now screen
	s.driver.look(func(shown *screen) { now = *shown })
	if now.nonsense != "" {
		s.fail(ruleLines, "each line on standard output is one of the known JSON objects", fmt.Sprintf("%.200q", now.nonsense))
	}
	if !alive && !now.ended {
		s.fail(ruleLines, "the driver runs until the end of its input", fmt.Sprint("it has exited: ", s.driver.Wait(time.Second)))
	}
	s.must(pause.For(s.ctx, pollEvery))
}

func (s *stage) onScreen(text string, check func(*screen) (string, bool)) claim {
	return claim{text, func() (seen string, ok bool) {
		s.driver.look(func(now *screen) { seen, ok = check(now) })
		return seen, ok
	}}
}

func (s *stage) shows(want state, users ...string) claim {
	who := users[0]
	if len(users) > 1 {
		who = fmt.Sprintf("%s and %d more", who, len(users)-1)
	}
	return s.onScreen(fmt.Sprintf("the client shows %s as %s", who, want), func(now *screen) (string, bool) {
		for _, user := range users {
			shown, known := now.states[user]
			if !known {
				return "it shows nothing of " + user, false
			}
			if shown != want.String() {
				return fmt.Sprintf("it shows %s as %s", user, shown), false
			}
		}
		return "", true
	})
}

func (s *stage) connected() claim {
	return s.onScreen("the client is connected", func(now *screen) (string, bool) {
		if now.ended {
			return "it has stopped for good", false
		}
		return "it does not say so", now.connected
	})
}

func (s *stage) stale() claim {
	return s.onScreen("the client marks its states as stale", func(now *screen) (string, bool) {
		return "it says that it is connected", !now.connected
	})
}

func (s *stage) ended() claim {
	return s.onScreen("the client stops for good", func(now *screen) (string, bool) { return "it does not say so", now.ended })
}

// keepsConnection is true until the client loses the connection that it has now.
func (s *stage) keepsConnection() claim {
	var before int
	s.driver.look(func(now *screen) { before = now.losses })
	return s.onScreen("the client keeps its connection", func(now *screen) (string, bool) { return "it has lost it", now.losses == before })
}

func (s *stage) showsRoom(room string, members ...string) claim {
	slices.Sort(members)
	return s.onScreen(fmt.Sprintf("the client shows %q in the room", members), func(now *screen) (string, bool) {
		return fmt.Sprintf("it shows %q", now.rooms[room]), slices.Equal(now.rooms[room], members)
	})
}

// seenAs is true while a colleague sees the client's user in one of the states.
func (s *stage) seenAs(want ...state) claim {
	texts := make([]string, len(want))
	for i, w := range want {
		texts[i] = w.String()
	}
	return claim{"others see the device as " + strings.Join(texts, " or "), func() (string, bool) {
		all := s.sightings()
		last := all[len(all)-1]
		return "they see " + last.String(), slices.Contains(want, last)
	}}
}

// staysSeen is true until a colleague sees another state of the client's user than now, however briefly.
func (s *stage) staysSeen() claim {
	before := s.sightings()
	want := before[len(before)-1]
	return claim{fmt.Sprintf("others see the device as %s all the time", want), func() (string, bool) {
		for _, seen := range s.sightings()[len(before):] {
			if seen != want {
				return "they have seen " + seen.String(), false
			}
		}
		return "", true
	}}
}

func (s *stage) counts() (attempts, sockets int) {
	for _, p := range s.addresses {
		a, open := p.counts()
		attempts += a
		sockets += open
	}
	return attempts, sockets
}

func (s *stage) noSocket() claim {
	return claim{"the client has no WebSocket", func() (string, bool) {
		_, sockets := s.counts()
		return fmt.Sprintf("it has %d", sockets), sockets == 0
	}}
}

// connectsAtMost is true until more than the given number of connections have arrived from now on.
func (s *stage) connectsAtMost(most int) claim {
	text := fmt.Sprintf("the client connects at most %d times", most)
	if most == 0 {
		text = "the client does not connect again"
	}
	before, _ := s.counts()
	began := time.Now()
	return claim{text, func() (string, bool) {
		attempts, _ := s.counts()
		return fmt.Sprintf("connection number %d has arrived after %.1f s", attempts-before, time.Since(began).Seconds()), attempts-before <= most
	}}
}
