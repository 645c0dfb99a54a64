// Package spread decides when a gateway sends clients away, so that they spread over the gateways again after a restart.
//
// Each gateway has its own [Rule], and decides only about its own clients. It cannot choose where they go: their load balancer
// or their list of addresses does. So it learns from those that come back how large its share is meant to be.
//
//	resting ── clearly over its share ──▶ waiting ── for Patience ──▶ sending: a trial wave, ReturnTime, further waves
//	   ▲                                     │                           │
//	   └───── the cluster is not calm, or the surplus has gone ──────────┘
//
// While the members stay the same, a gateway sends away only a bounded number of clients. The package reads no clock and
// does no I/O.
package spread

import (
	"math"
	"slices"
	"time"
)

const (
	// Least is the smallest surplus for which clients are moved.
	Least = 50
	// Patience is how long a surplus must last. It is longer than the pause between two nodes of a rolling restart.
	Patience = 2 * time.Minute
	// ReturnTime is how long a client that finds no other gateway may take to come back.
	ReturnTime = time.Minute

	// A gateway begins to send at clearly times its share, and goes on until it is down to nearly times its share.
	clearly = 1.25
	nearly  = 1.05

	// trialWave is the size of the first wave, which shows whether sending helps, and the least size of later ones.
	trialWave = 40
	// largestWave bounds what all gateways together send in one wave, since all of it may arrive at one.
	largestWave = 3000
	// budget is how many times the cluster's clients a gateway sends at most. One of two that has them all sends them once.
	budget = 2
)

// Look is what a gateway knows at one time. It counts only the clients that may be moved.
type Look struct {
	Now     time.Time
	Members string // names the processes of the cluster
	Calm    bool   // no member is leaving, and every gateway takes clients
	Own     int
	Others  []int // the clients of each other gateway

	Sent     int // the clients that it has sent away since the last look
	Returned int // the clients that have come back since the last look, within ReturnTime
}

type state uint8

const (
	resting state = iota
	waiting
	sending
)

// Rule is the memory of one gateway. The zero Rule is ready for use.
type Rule struct {
	members string
	state   state
	since   time.Time // when it began to wait

	sent, returned int       // while the cluster has had these members
	triedAt        time.Time // when it decided on the first wave
}

// Next returns how many clients the gateway should send away before the next look.
func (r *Rule) Next(l Look) int {
	r.sent += l.Sent
	r.returned = min(r.returned+l.Returned, r.sent) // one may have been sent before the members changed
	if l.Members != r.members {
		// What the gateway has learnt was about other gateways, and a restart may still be going on.
		*r = Rule{members: l.Members}
	}
	tried := r.sent > 0 && l.Now.Sub(r.triedAt) >= ReturnTime
	if tried && r.returned > 0 {
		// A balancer has shared out the trial, so a gateway that is still empty is not behind it.
		l.Others = slices.DeleteFunc(slices.Clone(l.Others), func(clients int) bool { return clients == 0 })
	}
	total := l.Own
	for _, clients := range l.Others {
		total += clients
	}
	even := float64(total) / float64(len(l.Others)+1)
	own, share := float64(l.Own), max(even, float64(total)*r.weight())

	switch {
	case !l.Calm, own <= nearly*share, r.sent >= budget*total:
		r.state = resting
	case r.state == sending:
		// It goes on below the level at which it began, so that it does not begin again soon.
	case own <= clearly*share, own-share < Least:
		r.state = resting
	case r.state == resting:
		r.state = waiting
		r.since = l.Now
	case l.Now.Sub(r.since) >= Patience:
		r.state = sending
	}

	wave := max(trialWave, l.Own/10)
	switch {
	case r.state != sending:
		return 0
	case r.sent == 0:
		r.triedAt = l.Now
		wave = trialWave
	case !tried:
		// Clients of the trial may still be waiting at an address that does not answer.
		return 0
	}
	senders := 1
	for _, clients := range l.Others {
		if float64(clients) > nearly*even {
			senders++
		}
	}
	return min(wave, int(own-share), largestWave/senders)
}

// weight returns the part of all new connections that comes to this gateway, as far as the returned clients show it. That is
// 1 if clients are pinned to it or reach no other. It is lowered by its standard error, or chance would often end the sending.
func (r *Rule) weight() float64 {
	if r.sent == 0 {
		return 0
	}
	part := float64(r.returned) / float64(r.sent)
	return part - math.Sqrt(part*(1-part)/float64(r.sent))
}
