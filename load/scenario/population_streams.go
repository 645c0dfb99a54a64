package scenario

import (
	"container/heap"
	"math/rand/v2"
	"slices"
	"time"
)

// openLoop generates publishes at random times with a given mean rate. Users take turns, so that one user's publishes
// are as far apart as possible.
type openLoop struct {
	r      *rand.Rand
	rate   float64 // publishes per second; with phases, the peak rate
	phases []Phase
	order  []int
	turn   int
	at     time.Duration
	end    time.Duration
}

func (p *People) openLoop(a Activity, length time.Duration) *openLoop {
	r := source(p.Seed, streamPublish)
	return &openLoop{r: r, rate: a.peakRate(), phases: a.Phases, order: p.Publishers(a, r), end: length}
}

// Publishers returns the users in the random order in which they publish. It omits hot users if Activity.HotEvery gives
// them their own schedule.
func (p *People) Publishers(a Activity, r *rand.Rand) []int {
	hot := make(map[int]bool, len(p.Hot))
	for _, u := range p.Hot {
		hot[int(u)] = a.HotEvery > 0
	}
	var order []int
	for _, u := range r.Perm(p.Config.Users) {
		if !hot[u] {
			order = append(order, u)
		}
	}
	return order
}

// Turns returns this part's users in the order of Publishers, seeded by the population's seed.
func (p *People) Turns(a Activity) []int {
	return slices.DeleteFunc(p.Publishers(a, source(p.Seed, streamPublish)), func(u int) bool { return !p.Plays(int32(u)) })
}

func (s *openLoop) next() (Event, bool) {
	if s.rate <= 0 || len(s.order) == 0 {
		return Event{}, false
	}
	for {
		s.at += time.Duration(min(s.r.ExpFloat64()/s.rate, longest.Seconds()) * float64(time.Second)) // a tiny rate must not overflow
		if s.at >= s.end {
			return Event{}, false
		}
		// Draw times at the peak rate, then drop some to reach the current phase's rate.
		if len(s.phases) == 0 || s.r.Float64()*s.rate < rateAt(s.phases, s.at) {
			break
		}
	}
	u, round := s.order[s.turn%len(s.order)], s.turn/len(s.order)
	s.turn++
	return Event{At: s.at, Action: Publish, User: int32(u), State: Alternating(round)}, true
}

// Alternating returns the state of a user's n-th publish. Each differs visibly from the previous one, and the first
// differs from the Available of a login.
func Alternating(n int) State {
	return [...]State{Busy, Available, InACall, Away, Presenting, Available}[n%6]
}

// hotPublisher generates the publishes of one hot user at a fixed interval.
type hotPublisher struct {
	user  int32
	every time.Duration
	at    time.Duration
	end   time.Duration
	n     int
}

func (b *hotPublisher) next() (Event, bool) {
	if b.at >= b.end {
		return Event{}, false
	}
	e := Event{At: b.at, Action: Publish, User: b.user, State: Alternating(b.n)}
	b.n++
	b.at += b.every
	return e, true
}

// eventList is a stream of events that are known beforehand.
type eventList struct{ events []Event }

func (l *eventList) next() (Event, bool) {
	if len(l.events) == 0 {
		return Event{}, false
	}
	e := l.events[0]
	l.events = l.events[1:]
	return e, true
}

func (p *People) storm(s Storm, n uint64) stream {
	r := rand.New(rand.NewPCG(p.Seed, streamStorm<<32|n))
	devices := sample(r, len(p.Devices), s.Share)
	r.Shuffle(len(devices), func(i, j int) { devices[i], devices[j] = devices[j], devices[i] })
	l := &eventList{events: make([]Event, len(devices))}
	for i, d := range devices {
		l.events[i] = Event{
			At:     s.At + s.Over*time.Duration(i)/time.Duration(len(devices)),
			Action: Drop, User: p.Devices[d].User, Device: d, Away: s.Away,
		}
		if s.Spread > 0 {
			l.events[i].Away += time.Duration(r.Int64N(int64(s.Spread)))
		}
	}
	return l
}

// flicker generates the outages of flickering phones. It keeps the time of the next outage for each.
type flicker struct {
	f    Flicker
	r    *rand.Rand
	end  time.Duration
	due  eventHeap
	user []Device
}

func (p *People) flicker(f Flicker, length time.Duration) stream {
	r := source(p.Seed, streamFlicker)
	k := &flicker{f: f, r: r, end: length, user: p.Devices}
	for d, device := range p.Devices {
		if device.Kind == Mobile && r.Float64() < f.Share {
			k.due = append(k.due, nextEvent{e: Event{At: k.gap(), Device: int32(d)}, order: d})
		}
	}
	heap.Init(&k.due)
	return k
}

func (k *flicker) gap() time.Duration {
	return time.Duration(k.r.ExpFloat64() * float64(k.f.Every))
}

func (k *flicker) next() (Event, bool) {
	if len(k.due) == 0 || k.due[0].e.At >= k.end {
		return Event{}, false
	}
	d := k.due[0].e.Device
	e := Event{At: k.due[0].e.At, Action: Drop, User: k.user[d].User, Device: d, Away: k.f.Away}
	k.due[0].e.At += k.f.Away + k.gap()
	heap.Fix(&k.due, 0)
	return e, true
}
