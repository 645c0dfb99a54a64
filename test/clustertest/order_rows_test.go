package clustertest

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"
)

// concurrentWithin is the time within which writes of a row at different nodes have no order.
const concurrentWithin = 250 * time.Millisecond

// rowSubject is something in the table that every node holds, such as a person or a key. It has no owner, so any node
// accepts a write of it, and its value may consist of fields that are written independently.
type rowSubject struct {
	prepare   func(ctx context.Context, w *orderWriter) error // may be nil
	read      func(ctx context.Context, w *orderWriter, n *node) (string, error)
	rule      orderRule
	withdraws bool
}

// rowWrite is one way to change a subject.
type rowWrite struct {
	verb  string
	shows func(w *orderWriter) string // the fields that it writes
	send  func(ctx context.Context, w *orderWriter) error
}

// rowIDs are the ids that the nodes have given to a writer's objects.
type rowIDs struct {
	person, group, link string
	keys                []madeKey
	keysNamed           int
	login               pendingLogin
	sessions            [2][]*http.Cookie // of the page
}

func always(fields ...string) func(*orderWriter) string {
	return func(*orderWriter) string { return joinFields(fields...) }
}

// kind returns a kind whose values stand for writes. The first is made before the fault, and must write every field.
func (s rowSubject) kind(name string, writes []rowWrite) *valueKind {
	return &valueKind{
		name: name, prepare: s.prepare, rule: s.rule, withdraws: s.withdraws, rowWrites: writes, noClear: true,
		valueView: valueView{
			values: len(writes), read: s.read,
			shows: func(w *orderWriter, value int) string { return writes[value-1].shows(w) },
		},
		write: func(ctx context.Context, w *orderWriter, value int) error { return writes[value-1].send(ctx, w) },
	}
}

// anyOf returns a kind whose steps are drawn from some writes.
func (s rowSubject) anyOf(name string, first rowWrite, choices ...rowWrite) *valueKind {
	return s.kind(name, slices.Concat([]rowWrite{first}, choices))
}

// inTurn returns a kind that makes its writes in the given order, each at another node than the one before.
func (s rowSubject) inTurn(name string, first rowWrite, steps ...rowWrite) *valueKind {
	k := s.anyOf(name, first, steps...)
	for i := range steps {
		k.story = append(k.story, orderStep{value: 2 + i, move: i > 0})
	}
	return k
}

// atOnce returns a kind that sends two writes to different nodes at the same moment.
func (s rowSubject) atOnce(name string, first, one, other rowWrite) *valueKind {
	k := s.anyOf(name, first, one, other)
	k.story = []orderStep{{value: 2, beside: 3}}
	return k
}

// rowScript returns the steps of a kind of a rowSubject. They are so far apart that they have an order.
func (k *valueKind) rowScript(random *rand.Rand) []orderStep {
	steps := slices.Clone(k.story)
	if steps == nil {
		for i := range 2 + random.IntN(3) {
			steps = append(steps, orderStep{value: 2 + random.IntN(k.values-1), move: i > 0 && random.IntN(4) > 0})
		}
	}
	for i := 1; i < len(steps); i++ {
		steps[i].wait = between(random, concurrentWithin, 2*concurrentWithin)
	}
	return steps
}
