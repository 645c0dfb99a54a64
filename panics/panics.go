// Package panics says what becomes of a panic in a node.
//
// It owns the two ways and their lines in the log. A panic over one user, request or
// message ends that alone; where a panic leaves something half done
// that every user relies on, the node ends in order. Promise: a function that defers One or All
// returns to its caller; locks are released, and waiting calls answered, by other defers
// of the same function.
package panics

import (
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
)

// Log is told of the panics in one part of a node.
type Log struct {
	log   *slog.Logger
	count func()
	end   func(error)
}

// New gives the panics of a part to a log. count, unless nil, is called for each that
// was the end of one thing. end ends the node in order and must not block; without it a
// panic of the second kind ends the process on the spot.
func New(log *slog.Logger, count func(), end func(error)) *Log {
	return &Log{log: log, count: count, end: end}
}

// One is deferred where something of one user, request or message is handled: a panic
// costs that and nothing else.
func (l *Log) One(what string) {
	r := recover()
	if r == nil {
		return
	}
	if l.count != nil {
		l.count()
	}
	reason := fmt.Sprintf("%T", r) // the value may be what a user wrote
	if bug, ok := r.(runtime.Error); ok {
		reason = bug.Error()
	}
	l.log.Error("a panic, which is a bug: what it was about is lost, the node goes on",
		"at", what, "reason", reason, "stack", string(debug.Stack()))
}

// All is deferred in goroutines on whose memory every user of the node relies.
func (l *Log) All(what string) {
	r := recover()
	if r == nil {
		return
	}
	l.log.Error("a panic, which is a bug: the node cannot go on without this and ends, start it again",
		"at", what, "reason", r, "stack", string(debug.Stack()))
	if l.end == nil {
		panic(r)
	}
	l.end(fmt.Errorf("a panic, which is a bug, in %s: %v: start the node again and report it", what, r))
}
