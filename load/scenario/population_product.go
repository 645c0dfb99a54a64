package scenario

import (
	"container/heap"
	"iter"
	"math/rand/v2"
	"time"
)

// resumeTime is how long a node keeps the stream of a device that has left.
const resumeTime = time.Minute

// Place is where a phone is when it has logged in.
type Place uint8

// The places.
const (
	InForeground Place = iota
	JustLeft           // in the background, and its node still has its stream
	LongGone           // in the background for so long that no node has its stream
)

// PhoneStart returns the place of a user's phone at a random moment of a long test. All times are exponential, so a load that
// begins so is steady from its first second.
func (p *People) PhoneStart(ph Phones, user int32) Place {
	if ph.Background == 0 {
		return InForeground
	}
	r := source(p.Seed, streamPhones<<32|uint64(uint32(user)))
	switch {
	case r.Float64()*float64(ph.Foreground+ph.Background) < float64(ph.Foreground):
		return InForeground
	case ph.Still || ph.outlastsStream(exponential(r, ph.Background)):
		return LongGone
	}
	return JustLeft
}

// outlastsStream reports whether a node would forget the stream during a stay in the background, had it not been quickened.
func (p Phones) outlastsStream(stay time.Duration) bool {
	return float64(stay)*p.speed() > float64(resumeTime)
}

func exponential(r *rand.Rand, mean time.Duration) time.Duration {
	return time.Duration(r.ExpFloat64() * float64(mean))
}

// ProductEvents returns the moves of phones and the backend's requests during a load of the given length.
func (p *People) ProductEvents(ph Phones, b Backend, length time.Duration) iter.Seq[Event] {
	var all []stream
	if ph.Background > 0 && !ph.Still {
		all = append(all, p.cycles(ph, length))
	}
	if b.Reads > 0 {
		all = append(all, &reads{r: source(p.Seed, streamReads), backend: b, users: p.Config.Users, end: length})
	}
	if b.Publishes > 0 {
		// The second stream repeats the first one later.
		all = append(all, p.calls(b, length, StartCall, 0), p.calls(b, length, EndCall, CallTime))
	}
	return p.played(merge(all))
}

// cycles generates the moves of all phones. It keeps the next one of each.
type cycles struct {
	phones Phones
	r      *rand.Rand
	end    time.Duration
	due    eventHeap
}

func (p *People) cycles(ph Phones, length time.Duration) stream {
	// Parts that drew the same times would move their phones together.
	c := &cycles{phones: ph, r: source(p.Seed, streamCycles<<32|uint64(p.Part.Number)), end: length}
	for d, device := range p.Devices {
		if device.Kind != Mobile {
			continue
		}
		e := Event{Action: ToBackground, User: device.User, Device: int32(d)}
		stay := ph.Foreground
		if p.PhoneStart(ph, device.User) != InForeground {
			e.Action, stay = ToForeground, ph.Background
		}
		e.At = exponential(c.r, stay)
		c.due = append(c.due, nextEvent{e: e, order: d})
	}
	heap.Init(&c.due)
	return c
}

func (c *cycles) next() (Event, bool) {
	if len(c.due) == 0 || c.due[0].e.At >= c.end {
		return Event{}, false
	}
	following := &c.due[0].e
	e := *following
	if e.Action == ToBackground {
		e.Away = exponential(c.r, c.phones.Background)
		e.Cold = c.phones.speed() > 1 && c.phones.outlastsStream(e.Away)
		following.Action = ToForeground
		following.At += e.Away
	} else {
		following.Action = ToBackground
		following.At += exponential(c.r, c.phones.Foreground)
	}
	heap.Fix(&c.due, 0)
	return e, true
}

// reads generates the backend's reads at random times. Each begins at a random user, so a tenant has its people's share.
type reads struct {
	r       *rand.Rand
	backend Backend
	users   int
	at, end time.Duration
}

func (s *reads) next() (Event, bool) {
	gap := s.r.ExpFloat64() / s.backend.Reads
	if gap >= (s.end - s.at).Seconds() {
		return Event{}, false
	}
	s.at += time.Duration(gap * float64(time.Second))
	e := Event{At: s.at, Action: Read, User: int32(s.r.IntN(s.users))}
	if s.r.Float64() < s.backend.Devices {
		e.Action = ReadDevices
	}
	return e, true
}

// CallTime is the length of the backend's calls. Real calls would not end within a short test.
const CallTime = 2 * time.Second

// callEvents generates one action of each call, at an offset from its start. People take turns.
type callEvents struct {
	starts *openLoop
	action Action
	offset time.Duration
}

func (p *People) calls(b Backend, length time.Duration, action Action, offset time.Duration) stream {
	r := source(p.Seed, streamCalls)
	return &callEvents{&openLoop{r: r, rate: b.Publishes / 2, order: r.Perm(p.Config.Users), end: length - offset}, action, offset}
}

func (s *callEvents) next() (Event, bool) {
	start, ok := s.starts.next()
	return Event{At: start.At + s.offset, Action: s.action, User: start.User}, ok
}
