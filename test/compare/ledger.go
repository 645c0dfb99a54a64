//go:build linux

package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"time"

	"rollcall/load/measure"
)

const (
	contacts    = 50
	payloadSize = 126
	// A payload is JSON that begins with the user and the sequence number of the user's publish.
	payloadMark   = `{"~":"`
	payloadFormat = payloadMark + `%08d%08d","availability":"Busy","activity":"InAMeeting","device":"Web","x":"%034d"}`
)

// everywhere is the histogram of the times until all watchers have a publish, or a newer one.
const everywhere = measure.Staleness

// ledger tracks watches, publishes and deliveries. Users are numbered, and each watches those at a fixed set of
// distances from its own number. One extra user, the hot one, is watched by all and watches nobody.
type ledger struct {
	users     int                    // number of ordinary users, and also the hot user's number
	skips     bool                   // the server may skip a publish that a newer one has replaced
	bare      bool                   // nobody watches anybody
	looks     func(watcher int) bool // only the latencies of these watchers count; nil for all
	distances []int
	place     []int // by distance between two users: the 1-based index in the watch list; 0 if not watched

	seen      [][contacts + 1]int // last publish received, by watcher and place; place 0 is the hot user
	published [][]publish         // indexed by user
	publishes int
	inFlight  int
	delivered int // deliveries completed, including publishes that were replaced by a newer one
	received  int
	latencies *measure.Recorder
}

type publish struct {
	due     time.Time
	missing int // number of watchers that have not received this publish yet
}

func newLedger(users int, skips bool) *ledger {
	l := &ledger{
		users: users, skips: skips, place: make([]int, users), latencies: measure.NewRecorder(time.Now()),
		seen: make([][contacts + 1]int, users), published: make([][]publish, users+1),
	}
	for _, d := range rand.New(rand.NewPCG(1, 1)).Perm((users - 1) / 2)[:contacts/2] {
		l.distances = append(l.distances, d+1, users-d-1)
	}
	for i, d := range l.distances {
		l.place[d] = i + 1
	}
	return l
}

func (l *ledger) watchedBy(watcher int) []int {
	if watcher >= l.users || l.bare {
		return nil
	}
	list := []int{l.users}
	for _, d := range l.distances {
		list = append(list, (watcher+d)%l.users)
	}
	return list
}

func (l *ledger) isLooking(watcher int) bool { return l.looks == nil || l.looks(watcher) }

// publish records a publish and returns its payload.
func (l *ledger) publish(user int, due time.Time) []byte {
	p := publish{due, contacts}
	if user == l.users {
		p.missing = l.users
	}
	l.published[user] = append(l.published[user], p)
	l.publishes++
	l.inFlight++
	return fmt.Appendf(nil, payloadFormat, user, len(l.published[user]), 0)
}

// receive records every payload that it finds in a message of any protocol.
func (l *ledger) receive(watcher int, message []byte, now time.Time) error {
	for {
		_, rest, found := bytes.Cut(message, []byte(payloadMark))
		if !found || len(rest) < payloadSize-len(payloadMark) {
			return nil
		}
		if err := l.deliver(watcher, decimal(rest[:8]), decimal(rest[8:16]), now); err != nil {
			return err
		}
		message = rest[payloadSize-len(payloadMark):]
	}
}

func decimal(digits []byte) (n int) {
	for _, c := range digits {
		n = 10*n + int(c-'0')
	}
	return n
}

func (l *ledger) deliver(watcher, user, number int, now time.Time) error {
	place := 0
	if user < l.users {
		place = l.place[(user-watcher+l.users)%l.users]
	}
	if watcher >= l.users || place == 0 && user != l.users {
		return fmt.Errorf("got a publish of user %d, whom it does not watch", user)
	}
	seen := &l.seen[watcher][place]
	if number <= *seen || number > len(l.published[user]) || number > *seen+1 && !l.skips {
		return fmt.Errorf("got publish %d of user %d after %d", number, user, *seen)
	}
	for l.received++; *seen < number; *seen++ {
		p := &l.published[user][*seen]
		l.delivered++
		if l.isLooking(watcher) {
			l.latencies.Record(measure.Received, 0, now.Sub(p.due))
		}
		if p.missing--; p.missing == 0 {
			l.latencies.Record(everywhere, 0, now.Sub(p.due))
			l.inFlight--
		}
	}
	return nil
}
