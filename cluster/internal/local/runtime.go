// Package local runs the actors of one node. It owns their mailboxes, the run queues that give them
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
package local

import (
	"log/slog"
	"reflect"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/prometheus/client_golang/prometheus"

	"rollcall/panics"
	"rollcall/shard"
	"rollcall/wheel"
)

// Config configures a Runtime. All fields are required.
type Config struct {
	System  *actor.ActorSystem
	Spawn   map[Kind]Spawn
	Wheel   *wheel.Wheel
	Now     func() time.Time
	Log     *slog.Logger
	Panics  *panics.Log
	Metrics Metrics

	// Accepts reports whether the actors of a shard may receive a message now. handoff is true if the
	// message is part of a handoff. Accepts is called with a directory lock held and must not block.
	Accepts func(shard uint16, handoff bool) bool
	// Resend routes a message again because the activation that it was meant for has ended.
	Resend func(to Address, envelope any)
}

// Metrics holds the counters that a Runtime increments.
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
		actor.WithMailbox(func() actor.Mailbox { return r.next }))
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

func (r *Runtime) panicked(reason, msg any) {
	r.config.Metrics.Panics.Inc()
	r.config.Log.Error("an actor panicked and was ended", "reason", reason,
		"message", messageName(msg), "stack", string(debug.Stack()))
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
