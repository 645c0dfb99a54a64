package scenario

import (
	"cmp"
	"container/heap"
	"fmt"
	"iter"
	"math/rand/v2"
	"time"
)

// Action is the type of an Event.
type Action uint8

// The actions.
const (
	Login   Action = iota // the user's devices connect, send their watch lists and publish State
	Publish               // the user's first device publishes State
	Drop                  // the device loses its network for the duration Away
	Logout                // the user's devices sign out

	ToBackground // the phone goes to the background for the duration Away
	ToForeground // the phone comes back
	Read         // the backend reads the user and the next ones of the tenant
	ReadDevices  // likewise, with their devices
	StartCall    // the backend publishes a call of the user
	EndCall
)

func (a Action) String() string {
	return [...]string{"login", "publish", "drop", "logout", "background", "foreground", "read", "read devices", "start call", "end call"}[a]
}

// Event is one action of a user at a given time.
type Event struct {
	At     time.Duration
	Action Action
	User   int32
	Device int32 // for Drop and the moves of a phone: index into People.Devices
	State  State
	Away   time.Duration
	Cold   bool // for ToBackground: the phone gives up its stream, as if it stayed for as long as one that is not quickened
}

// Activity describes how users publish during the load.
type Activity struct {
	Kind     string        // KindRate, KindRamp, KindClosed, KindDay or KindNone
	Rate     float64       // KindRate, and the first step of KindRamp: total publishes per second
	InFlight int           // KindClosed: number of publishes kept in flight
	Until    string        // KindClosed: when a publish is complete, UntilAnswered or UntilReceived
	Pause    time.Duration // KindRate and KindClosed: minimum time between one user's publishes
	HotEvery time.Duration // interval between a hot user's changes; 0 treats hot users like all others
	Start    time.Duration // KindDay: time of day at which the load begins
	Speed    float64       // KindDay: simulated seconds per real second

	Weekday int           // KindDay: weekday on which the load begins; 0 is Monday
	Shifts  []Shift       // KindDay: working shifts; if empty, a single office day
	Phases  []Phase       // KindRate: a varying rate, which replaces Rate
	Step    time.Duration // KindRamp: duration of each step
	Factor  float64       // KindRamp: ratio of each step's rate to the previous one

	InputEvery time.Duration // interval at which desktops report user input; if 0, they never do and states fade
}

// The kinds of activity.
const (
	KindNone   = "none"
	KindRate   = "rate"
	KindClosed = "closed"
	KindDay    = "day"
	KindRamp   = "ramp"
)

// Events that end a publish of a closed loop.
const (
	UntilAnswered = "answered" // the node has responded
	UntilReceived = "received" // the node has responded and every watching device has the change
)

// Check validates the activity for the given number of users. With an error it returns the name of the invalid field.
func (a Activity) Check(users int) (field string, err error) {
	switch {
	case len(a.Shifts) > 0 && a.Kind != KindDay:
		return "shifts", fmt.Errorf("shifts need kind: day, not %s", a.Kind)
	case len(a.Phases) > 0 && a.Kind != KindRate:
		return "phases", fmt.Errorf("phases need kind: rate, not %s", a.Kind)
	}
	switch a.Kind {
	case KindDay:
		return checkShifts(a.Shifts)
	case KindRate, KindRamp:
		field, rate := "rate", a.peakRate()
		if len(a.Phases) > 0 {
			field = "phases"
		}
		if gap := time.Duration(float64(users) / rate * float64(time.Second)); rate > 0 && gap < a.Pause {
			return field, fmt.Errorf("%g publishes/s of %d users are one of each every %s, and pause is %s: "+
				"at least %.0f users are needed", rate, users, gap.Round(time.Millisecond), a.Pause, rate*a.Pause.Seconds())
		}
	case KindClosed:
		if a.InFlight > users {
			return "in_flight", fmt.Errorf("%d, but a user has one publish under way at most and there are %d", a.InFlight, users)
		}
	}
	return "", nil
}

// Disturbance describes the network failures that devices suffer during the load.
type Disturbance struct {
	Storms  []Storm
	Flicker Flicker
}

// Storm is an outage in which a share of all devices lose their connections together.
type Storm struct {
	At     time.Duration
	Over   time.Duration // the losses are spread over this time
	Share  float64
	Away   time.Duration // time until a device reconnects
	Spread time.Duration // each device stays away for an extra random time of up to Spread
}

// Flicker describes phones that lose their network at random times.
type Flicker struct {
	Share float64       // share of the phones that are affected
	Every time.Duration // mean time between the outages of one phone
	Away  time.Duration
}

// stream yields events in time order. ok is false when it has no more.
type stream interface{ next() (e Event, ok bool) }

// Logins returns the users' logins in random order, spread evenly across the given duration. For KindDay it includes
// only the users who are at work when the load begins.
func (p *People) Logins(over time.Duration, a Activity) iter.Seq[Event] {
	r := source(p.Seed, streamLogins)
	order := r.Perm(p.Config.Users)
	return func(yield func(Event) bool) {
		for i, u := range order {
			e := Event{At: over * time.Duration(i) / time.Duration(len(order)), Action: Login, User: int32(u)}
			if a.Kind == KindDay {
				present := false
				if e.State, present = p.atStart(a, int32(u)); !present {
					continue
				}
			}
			if p.Plays(e.User) && !yield(e) {
				return
			}
		}
	}
}

// Events returns the events of a load of the given length. For KindClosed it omits the loop's publishes, because they
// depend on the nodes' responses.
func (p *People) Events(a Activity, d Disturbance, length time.Duration) iter.Seq[Event] {
	var all []stream
	switch a.Kind {
	case KindRate:
		all = append(all, p.openLoop(a, length))
	case KindDay:
		all = append(all, p.workday(a, length))
	}
	if a.HotEvery > 0 {
		for i, u := range p.Hot {
			r := rand.New(rand.NewPCG(p.Seed, streamHot<<32|uint64(i)))
			all = append(all, &hotPublisher{user: u, every: a.HotEvery, at: time.Duration(r.Int64N(int64(a.HotEvery))), end: length})
		}
	}
	for i, s := range d.Storms {
		all = append(all, p.storm(s, uint64(i)))
	}
	if d.Flicker.Share > 0 {
		all = append(all, p.flicker(d.Flicker, length))
	}
	return p.played(merge(all))
}

// merge combines streams into one sequence in time order.
func merge(all []stream) iter.Seq[Event] {
	return func(yield func(Event) bool) {
		h := make(eventHeap, 0, len(all))
		for i, s := range all {
			if e, ok := s.next(); ok {
				h = append(h, nextEvent{e, i, s})
			}
		}
		heap.Init(&h)
		for len(h) > 0 {
			if !yield(h[0].e) {
				return
			}
			if e, ok := h[0].from.next(); ok {
				h[0].e = e
				heap.Fix(&h, 0)
			} else {
				heap.Pop(&h)
			}
		}
	}
}

type nextEvent struct {
	e     Event
	order int
	from  stream
}

// eventHeap is a heap of the next event of each stream.
type eventHeap []nextEvent

func (h eventHeap) Len() int { return len(h) }
func (h eventHeap) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].e.At, h[j].e.At), cmp.Compare(h[i].order, h[j].order)) < 0
}
func (h eventHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *eventHeap) Push(x any)   { *h = append(*h, x.(nextEvent)) }
func (h *eventHeap) Pop() any {
	old := *h
	last := old[len(old)-1]
	*h = old[:len(old)-1]
	return last
}
