package cluster

import (
	"os"
	"sync"
)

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

func startPollQueue(node *Node) *pollQueue {
	q := new(pollQueue)
	q.arrived.L = &q.mu
	q.running.Go(func() {
		defer node.panics.All("the queue behind the network")
		for work := q.take(); work != nil; work = q.take() {
			q.awaitPoll()
			for _, f := range work {
				node.Go(f)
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
