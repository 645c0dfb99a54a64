// Package mailbox runs the actors of one node. It owns their mailboxes, the run queues that give them
// their turns, the directory of active virtual actors, and the table of calls that wait for a reply.
//
//	Deliver --> directory --> mailbox --> run queue --> actor's turn
//
// An actor's turns never overlap. A message that a mailbox has accepted is handled by exactly one
// activation, even during passivation, because closing and delivering take the same lock. A panic
// ends the activation and loses the message that caused it. The remaining messages go to the next
// activation in order, unless the actor panicked while starting.
//
// The package knows nothing about other nodes. Config.Accepts decides which shards may have actors
// here, and Config.Resend takes back messages that must be routed again.
package mailbox

import (
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"

	"rollcall/internal/logging"
	"rollcall/internal/wheel"
	"rollcall/presence"
	"rollcall/presence/shard"
)

// Config configures a Runtime. All fields are required.
type Config struct {
	System  *actor.ActorSystem
	Spawn   map[Kind]Spawn
	Wheel   *wheel.Wheel
	Now     func() time.Time
	Log     *slog.Logger
	Panics  *logging.Panics
	Metrics Metrics

	// Accepts reports whether the actors of a shard may receive a message now. handoff is true if the
	// message is part of a handoff. Accepts is called with a directory lock held and must not block.
	Accepts func(shard uint16, handoff bool) bool
	// Resend routes a message again because the activation that it was meant for has ended.
	Resend func(to Address, envelope any)
}

type Metrics struct {
	Activations, Passivations, Overflows, Dropped, Panics prometheus.Counter
}

// Runtime hosts the actors of one node.
type Runtime struct {
	run    *runQueues
	polls  *pollQueue
	dir    *directory
	config Config
	serial atomic.Uint64 // numbers plain actors and jobs, to spread them over the run queues

	spawning  sync.Mutex // guards next and nextActor, which props reads while it spawns a plain actor
	next      *Mailbox
	nextActor actor.Actor
	props     *actor.Props
}

// Start starts the run queues and the periodic search for idle actors.
func Start(c Config) *Runtime {
	r := &Runtime{config: c, run: startRunQueues(c.Panics)}
	r.polls = startPollQueue(c.Panics, r.Go)
	r.props = actor.PropsFromProducer(
		func() actor.Actor { return r.nextActor },
		actor.WithMailbox(func() actor.Mailbox { return r.next }),
		actor.WithGuardian(supervisor{&r.config}))
	r.dir = newDirectory(r)
	return r
}

// SpawnPlain starts an actor that has no Address and is reached only through its mailbox.
func (r *Runtime) SpawnPlain(newActor func(*Mailbox) actor.Actor) (*Mailbox, error) {
	id := r.serial.Add(1)
	m := r.newMailbox(id)
	r.spawning.Lock()
	defer r.spawning.Unlock()
	r.next, r.nextActor = m, newActor(m)
	_, err := r.config.System.Root.SpawnNamed(r.props, "p"+strconv.FormatUint(id, 36))
	return m, err
}

func (r *Runtime) newMailbox(seq uint64) *Mailbox {
	m := &Mailbox{runtime: r, queue: uint8(shard.Mix(seq) % uint64(len(r.run.queues)))}
	m.link.run = m
	return m
}

// Close waits until the actors have handled their queued messages, and stops the run queues.
func (r *Runtime) Close() {
	r.config.Wheel.Stop(&r.dir.sweep)
	r.polls.close()
	r.run.close()
}

// supervisor is protoactor's supervision strategy for all actors. It stops a failed actor and never restarts it in
// place, because the restarted actor would receive the store replies and timer ticks that were meant for the old one.
type supervisor struct{ config *Config }

// HandleFailure runs in the goroutine that recovered the panic, so the logged stack shows where the panic began.
func (s supervisor) HandleFailure(_ *actor.ActorSystem, parent actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, reason, msg any) {
	s.config.Metrics.Panics.Inc()
	s.config.Log.Error("an actor panicked and was ended", "reason", reason,
		"message", messageName(msg), "stack", string(debug.Stack()))
	parent.StopChildren(child)
}

func messageName(msg any) string {
	if e, ok := msg.(*actor.MessageEnvelope); ok {
		msg = e.Message
	}
	if msg == nil {
		return ""
	}
	return reflect.TypeOf(msg).String()
}

// ErrAddress is returned for a string that is not an actor's address.
var ErrAddress = errors.New("cluster: not an actor address")

// ErrNotServed is returned by Deliver for a shard that Config.Accepts rejects.
var ErrNotServed = errors.New("cluster: the shard is not served here")

// Kind is the kind of a virtual actor. Only its name is sent between nodes, so its number may change between versions.
type Kind uint8

// The kinds of virtual actors.
const (
	UserKind Kind = iota + 1
	TenantKind
	RoomKind
)

var kindNames = map[Kind]string{UserKind: "user", TenantKind: "tenant", RoomKind: "room"}

// Address names a virtual actor. It is the same on every node, and the shard table alone determines where the actor
// lives. A tenant's address has no MRI, and a room's has a text of its own in that place.
type Address struct {
	Kind Kind
	ID   presence.UserID
}

// User returns the address of the actor that owns u's presence.
func User(u presence.UserID) Address { return Address{UserKind, u} }

// Tenant returns the address of the actor that owns t's policy.
func Tenant(t presence.TenantID) Address {
	return Address{TenantKind, presence.UserID{Tenant: t}}
}

// Shard returns the shard that the actor belongs to.
func (a Address) Shard() uint16 { return a.ID.Shard() }

// String returns the form that is used between nodes and in PIDs: user/<tenant>/<mri>, room/<tenant>/<id> or
// tenant/<tenant>.
func (a Address) String() string {
	if a.Kind == TenantKind {
		return "tenant/" + a.ID.Tenant.String()
	}
	return kindNames[a.Kind] + "/" + a.ID.String()
}

// ParseAddress parses the result of Address.String. Any other string gives ErrAddress.
func ParseAddress(s string) (Address, error) {
	kind, rest, _ := strings.Cut(s, "/")
	switch kind {
	case "tenant":
		t, err := presence.ParseTenant(rest)
		if err != nil {
			return Address{}, fmt.Errorf("%w: %q", ErrAddress, s)
		}
		return Tenant(t), nil
	case "room":
		tenant, id, _ := strings.Cut(rest, "/")
		if t, err := presence.ParseTenant(tenant); err == nil && id != "" {
			return Address{RoomKind, presence.UserID{Tenant: t, MRI: id}}, nil
		}
	case "user":
		if !strings.Contains(rest, "/") {
			break
		}
		u, err := presence.ParseTarget(rest, presence.TenantID{})
		if err != nil {
			return Address{}, fmt.Errorf("%w: %q", ErrAddress, s)
		}
		return User(u), nil
	}
	return Address{}, fmt.Errorf("%w: %q", ErrAddress, s)
}

// Idle is sent to a virtual actor that has received no message for a whole sweep interval. The actor may then passivate
// by calling Mailbox.CloseIfEmpty.
type Idle struct{}

// Spawn creates the actor for one activation. The actor uses m to end itself and to post messages to itself.
type Spawn func(a Address, m *Mailbox) actor.Actor

const (
	slots      = 240              // one for each wheel.Beat
	sweepEvery = 60 * time.Second // time in which every activation is checked once for idleness
)

type directory struct {
	runtime *Runtime
	slots   [slots]slot
	gen     atomic.Uint64
	hand    int
	sweep   wheel.Timer
}

// slot is the part of the actor directory that one lock protects. To spawn an actor, the holder of the lock stores the
// new mailbox in s.next and passes s.props to protoactor. The functions in s.props read the mailbox from s.next.
type slot struct {
	mu        sync.Mutex
	mailboxes map[Address]*Mailbox
	next      *Mailbox
	props     *actor.Props
}

func newDirectory(r *Runtime) *directory {
	d := &directory{runtime: r}
	for i := range d.slots {
		s := &d.slots[i]
		s.mailboxes = map[Address]*Mailbox{}
		s.props = actor.PropsFromProducer(
			func() actor.Actor { return r.config.Spawn[s.next.addr.Kind](s.next.addr, s.next) },
			actor.WithMailbox(func() actor.Mailbox { return s.next }),
			actor.WithGuardian(supervisor{&r.config}))
	}
	d.sweep.Target = d
	r.config.Wheel.Schedule(&d.sweep, wheel.Next(r.config.Now(), sweepEvery/slots))
	return d
}

func slotOf(number uint16) uint64 { return shard.Mix(uint64(number)) % slots }

func (d *directory) slot(number uint16) *slot { return &d.slots[slotOf(number)] }

// Deliver posts msg to a virtual actor, and activates the actor if necessary. It calls Config.Accepts under the slot's
// lock, so no actor can be activated in a shard after Release has listed that shard's actors.
func (r *Runtime) Deliver(a Address, shard uint16, msg any, handoff bool) error {
	s := r.dir.slot(shard)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.config.Accepts(shard, handoff) {
		return ErrNotServed
	}
	m := s.mailboxes[a]
	if m == nil {
		var err error
		if m, err = r.dir.activate(s, a); err != nil {
			return err
		}
	}
	return m.Post(msg)
}

// PostActive calls PostOwn on the actor's mailbox if the actor is active, and reports whether it was.
func (r *Runtime) PostActive(a Address, msg any) bool {
	s := r.dir.slot(a.Shard())
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.mailboxes[a]
	if m != nil {
		m.PostOwn(msg)
	}
	return m != nil
}

// activate spawns an actor. s.mu must be held, so that no sender can reach the actor before its mailbox has started.
func (d *directory) activate(s *slot, a Address) (*Mailbox, error) {
	n := d.gen.Add(1)
	m := d.runtime.newMailbox(n)
	m.addr, m.slot = a, s
	s.next = m
	if _, err := d.runtime.config.System.Root.SpawnNamed(s.props, "v"+strconv.FormatUint(n, 36)); err != nil {
		return nil, err
	}
	s.mailboxes[a] = m
	d.runtime.config.Metrics.Activations.Inc()
	return m, nil
}

// replace ends the actor of mailbox m and starts a new instance of it. The new instance gets the unhandled messages in
// rest, and then those waiting in m, except the ones from PostOwn. The slot stays locked throughout, so that no later
// message can overtake them.
func (d *directory) replace(m *Mailbox, rest []any) {
	s := m.slot
	s.mu.Lock()
	waiting := slices.DeleteFunc(slices.Concat(rest, m.closeHeld()), isOwn)
	if shard := m.addr.Shard(); !d.runtime.config.Accepts(shard, false) && !d.runtime.config.Accepts(shard, true) {
		s.mu.Unlock()
		for _, msg := range waiting { // this node no longer serves the shard
			d.runtime.config.Resend(m.addr, msg)
		}
		return
	}
	defer s.mu.Unlock()
	if len(waiting) == 0 {
		return
	}
	next, err := d.activate(s, m.addr)
	if err != nil {
		d.runtime.config.Metrics.Dropped.Add(float64(len(waiting)))
		return
	}
	next.mu.Lock()
	defer next.mu.Unlock()
	for _, msg := range waiting {
		next.push(msg)
	}
}

// Release returns the mailboxes of a shard's active actors, so that the shard can be handed over. It first calls
// stopAccepting, which must make Config.Accepts reject the shard. Both happen under the lock that activating an actor
// needs, so no actor can start afterwards and be missing from the result.
func (r *Runtime) Release(shard uint16, stopAccepting func()) (active []*Mailbox) {
	s := r.dir.slot(shard)
	s.mu.Lock()
	defer s.mu.Unlock()
	stopAccepting()
	for a, m := range s.mailboxes {
		if a.Shard() == shard {
			active = append(active, m)
		}
	}
	return active
}

// ActiveIn returns how many actors of a shard are in memory on this node. It stops counting at limit.
func (r *Runtime) ActiveIn(shard uint16, limit int) (n int) {
	s := r.dir.slot(shard)
	s.mu.Lock()
	defer s.mu.Unlock()
	for a := range s.mailboxes {
		if n == limit {
			break
		}
		if a.Shard() == shard {
			n++
		}
	}
	return n
}

func (s *slot) list() []*Mailbox {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*Mailbox, 0, len(s.mailboxes))
	for _, m := range s.mailboxes {
		list = append(list, m)
	}
	return list
}

// Fire checks the next slot for idle actors.
func (d *directory) Fire(_ *wheel.Timer, now time.Time) {
	d.runtime.config.Wheel.Schedule(&d.sweep, wheel.Next(now, sweepEvery/slots))
	hand := d.hand
	d.hand = (hand + 1) % slots
	for _, m := range d.slots[hand].list() {
		m.sweep()
	}
}

func (r *Runtime) Count() int {
	n := 0
	for i := range r.dir.slots {
		s := &r.dir.slots[i]
		s.mu.Lock()
		n += len(s.mailboxes)
		s.mu.Unlock()
	}
	return n
}
