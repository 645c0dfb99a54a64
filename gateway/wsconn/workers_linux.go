package wsconn

import "sync"

// workerPool runs the turns of connections that have input. A worker handles one connection after another. Since a
// callback may block, another worker is woken or started whenever a connection is left waiting in the queue.
type workerPool struct {
	running sync.WaitGroup

	mu         sync.Mutex
	work       sync.Cond // uses mu as its lock
	head, tail *Conn     // each connection is in the queue at most once
	idle       int
	coming     bool // a worker was woken or started and has not checked the queue yet
	closed     bool
}

// maxIdleWorkers is the maximum number of idle workers. The number of busy workers is not limited.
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

// start wakes an idle worker or starts a new one, unless one is already on its way. The caller holds mu.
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

// pop waits for the next queued connection. It returns nil if the worker should exit.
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

// close stops the workers and waits for them. push must not be called afterwards.
func (p *workerPool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.work.Broadcast()
	p.running.Wait()
}
