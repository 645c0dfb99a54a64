package local

import (
	"os"
	"runtime"
	"sync"

	"rollcall/panics"
)

// link makes its owner an element of a run queue. The queue allocates nothing
// and holds an element at most once.
type link struct {
	next *link
	run  runnable
}

type runnable interface{ turn() }

// runQueues runs mailboxes on one goroutine per processor. A turn must not
// block: everything behind it on the same processor would wait.
type runQueues struct {
	queues []runQueue
	panics *panics.Log
	wg     sync.WaitGroup
}

type runQueue struct {
	mu         sync.Mutex
	ready      sync.Cond
	head, tail *link
	closed     bool

	// The worker's own: mailboxes that asked for a flush, and the turns since
	// the last one.
	flushes flushList
	turns   int
	flushed int // since there was none
}

// flushEvery is how many turns may go ahead of a flush that waits: under load
// flushes wait for each other's work, and each writes more at once; none waits
// for ever.
const flushEvery = 16

func startRunQueues(p *panics.Log) *runQueues {
	r := &runQueues{queues: make([]runQueue, min(runtime.GOMAXPROCS(0), 256)), panics: p}
	for i := range r.queues {
		q := &r.queues[i]
		q.ready.L = &q.mu
		r.wg.Go(func() {
			defer r.panics.All("the queues of actors")
			q.work()
		})
	}
	return r
}

func (r *runQueues) pick(n uint64) *runQueue { return &r.queues[n%uint64(len(r.queues))] }

// close lets the workers finish what is queued and waits for them.
func (r *runQueues) close() {
	for i := range r.queues {
		q := &r.queues[i]
		q.mu.Lock()
		q.closed = true
		q.mu.Unlock()
		q.ready.Signal()
	}
	r.wg.Wait()
}

func (q *runQueue) push(l *link) { q.pushChain(l, l) }

// pushChain adds l and those that follow it, up to last.
func (q *runQueue) pushChain(l, last *link) {
	q.mu.Lock()
	idle := q.head == nil
	if idle {
		q.head = l
	} else {
		q.tail.next = l
	}
	q.tail = last
	q.mu.Unlock()
	if idle {
		q.ready.Signal()
	}
}

// pop takes the next turn. Without wait it may find none; it is over when the
// queue is closed and empty.
func (q *runQueue) pop(wait bool) (l *link, over bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.head == nil {
		if q.closed || !wait {
			return nil, q.closed
		}
		q.ready.Wait()
	}
	l = q.head
	q.head = l.next
	l.next = nil
	return l, false
}

// work runs turns first and flushes when there are none, or when their time has
// come.
func (q *runQueue) work() {
	for {
		l, over := q.pop(q.flushes.head == nil)
		if l != nil {
			l.run.turn()
			q.turns++
		}
		if m := q.flushes.head; m != nil && (l == nil || q.turns >= flushEvery) {
			q.turns = 0
			q.flushes.pop()
			m.flushed()
			q.yield()
		} else if over && l == nil {
			return
		}
	}
}

// yieldEvery is how many flushes in a row may keep other goroutines waiting, about half a millisecond.
const yieldEvery = 64

// yield lets requests and commits go on during a large fan-out. A newer state then replaces those that are
// not written yet.
func (q *runQueue) yield() {
	if q.flushed++; q.flushes.head == nil {
		q.flushed = 0
	} else if q.flushed%yieldEvery == 0 {
		runtime.Gosched()
	}
}

// flushList is a queue of mailboxes, each in it at most once.
type flushList struct{ head, tail *Mailbox }

func (f *flushList) push(m *Mailbox) {
	if f.head == nil {
		f.head = m
	} else {
		f.tail.nextFlush = m
	}
	f.tail = m
}

func (f *flushList) pop() {
	m := f.head
	f.head, m.nextFlush = m.nextFlush, nil
}

// job is a piece of work without a mailbox.
type job struct {
	link
	f func()
}

func (j *job) turn() { j.f() }

// Go runs f on the run queues after what is queued there now. f must not block. If
// it panics, that is the end of f and of nothing else.
func (r *Runtime) Go(f func()) {
	j := &job{f: func() {
		defer r.config.Panics.One("work without a mailbox")
		f()
	}}
	j.link.run = j
	r.run.pick(r.serial.Add(1)).push(&j.link)
}

// GoAfterFlushes is Go behind the flushes that wait on its queue, those that the turns before it ask for, and what has
// come from the network by then. Long work goes on with it, a piece at a time.
func (r *Runtime) GoAfterFlushes(f func()) {
	m := r.newMailbox(r.serial.Add(1))
	m.OnFlush(func() { r.polls.push(f) })
	j := &job{f: m.Flush}
	j.link.run = j
	r.run.queues[m.queue].push(&j.link)
}

// pollQueue holds work back until Go has polled the network. Go does that when a processor has nothing to do, and
// else every 10 ms: work that never pauses would make each request, and each message of a peer, wait that long.
type pollQueue struct {
	mu      sync.Mutex
	arrived sync.Cond
	waiting []func() // one for each long piece of work that is under way
	closed  bool
	running sync.WaitGroup

	in, out *os.File // the goroutine's pipe; nil until it is needed
}

func startPollQueue(p *panics.Log, run func(func())) *pollQueue {
	q := new(pollQueue)
	q.arrived.L = &q.mu
	q.running.Go(func() {
		defer p.All("the queue behind the network")
		for work := q.take(); work != nil; work = q.take() {
			q.awaitPoll()
			for _, f := range work {
				run(f)
			}
		}
	})
	return q
}

// push gives f to the run queues after the next poll, unless the queue is closed before.
func (q *pollQueue) push(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, f)
	q.arrived.Signal()
}

// take waits for work; nil ends the goroutine.
func (q *pollQueue) take() (work []func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.waiting == nil && !q.closed {
		q.arrived.Wait()
	}
	work, q.waiting = q.waiting, nil
	return work
}

// awaitPoll sleeps until the poller finds a byte that is there already. Where a pipe cannot be had or polled it
// returns at once: the work goes on, only less politely.
func (q *pollQueue) awaitPoll() {
	if q.in == nil {
		q.in, q.out, _ = os.Pipe() // nil after an error, which SyscallConn refuses
	}
	pipe, err := q.in.SyscallConn()
	if err != nil {
		return
	}
	written := 0
	_ = pipe.Read(func(uintptr) (done bool) { // after an error it has not slept
		if written > 0 {
			return true
		}
		written, _ = q.out.Write([]byte{0}) // the count tells
		return written == 0
	})
	_, _ = q.in.Read(make([]byte, written)) // it is there
}

// close hands on what waits, and waits for the goroutine.
func (q *pollQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.arrived.Signal()
	q.running.Wait()
	_, _ = q.in.Close(), q.out.Close() // they are empty, or nil
}
