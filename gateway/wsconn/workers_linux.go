package wsconn

import "sync"

// workerPool gives connections with input their turns. One goroutine takes one connection after another. Since a
// callback may block, another goroutine is on its way whenever a connection waits.
type workerPool struct {
	running sync.WaitGroup

	mu         sync.Mutex
	work       sync.Cond // of mu
	head, tail *Conn     // each connection is in the queue at most once
	idle       int
	coming     bool // a worker was woken or started and has not looked yet
	closed     bool
}

// maxIdleWorkers is how many goroutines wait for a connection; more run when callbacks block.
const maxIdleWorkers = 32

func (p *workerPool) push(c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.head == nil {
		p.head = c
	} else {
		p.tail.next = c
	}
	p.tail = c
	p.start()
}

// start sees to it that a worker comes. The caller holds mu.
func (p *workerPool) start() {
	switch {
	case p.coming:
	case p.idle > 0:
		p.idle--
		p.work.Signal()
	default:
		p.running.Go(func() {
			for c := p.pop(true); c != nil; c = p.pop(false) {
				c.turn()
			}
		})
	}
	p.coming = true
}

// pop waits for a connection; nil ends the worker.
func (p *workerPool) pop(first bool) *Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if first {
		p.coming = false
	}
	for p.head == nil {
		if p.closed || p.idle >= maxIdleWorkers {
			return nil
		}
		p.idle++
		p.work.Wait()
		p.coming = false
	}
	c := p.head
	if p.head, c.next = c.next, nil; p.head != nil {
		p.start()
	} else {
		p.tail = nil
	}
	return c
}

// close waits for the workers. Nothing is pushed any more.
func (p *workerPool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.work.Broadcast()
	p.running.Wait()
}
