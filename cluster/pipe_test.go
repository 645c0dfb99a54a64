package cluster

import (
	"errors"
	"sync"
	"time"

	"rollcall/cluster/topology"
	"rollcall/messages"
)

func (n *testNode) Send(to string, r *messages.Routed) error {
	if r.SizeVT() > maxMessage {
		return messages.ErrTooLarge
	}
	return n.post(to, &messages.Envelope{Routed: []*messages.Routed{r}})
}

func (n *testNode) Return(to string, r *messages.Routed) error {
	return n.post(to, &messages.Envelope{Returned: []*messages.Routed{r}})
}

func (n *testNode) Notify(to string, m *messages.Notify) error {
	return n.post(to, &messages.Envelope{Notifies: []*messages.Notify{m}})
}

// maxMessage is the message size limit of package peers.
const maxMessage = 3 << 20

var errNoPeer = errors.New("no member with this id")

func (n *testNode) post(to string, e *messages.Envelope) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.pipes[to]
	if p == nil {
		return errNoPeer
	}
	t := n.Table()
	e.Epoch, e.Table = t.Epoch, t.Hash()
	e.Sent = uint64(time.Now().UnixMilli())
	wire, err := e.MarshalVT()
	sent := new(messages.Envelope)
	if err := errors.Join(err, sent.UnmarshalVT(wire)); err != nil {
		n.net.t.Error(err)
	}
	p.queue <- &posted{sent, time.Now()}
	return nil
}

type posted struct {
	*messages.Envelope
	at time.Time
}

// pipe is a fake outbox for one peer process. When the peer is dropped, queued messages are returned to the node.
type pipe struct {
	to    topology.Member
	queue chan *posted
	end   chan struct{}

	mu     sync.Mutex
	asked  time.Time // start of the current wait for an acknowledgement
	proven bool      // the peer has acknowledged at least one message
}

// know gives the node a list of members, and a pipe to each of them.
func (n *testNode) know(list []topology.Member) {
	var ended []*pipe
	n.mu.Lock()
	now := map[string]*pipe{}
	for _, m := range list {
		if m.ID == n.ID {
			continue
		}
		p := n.pipes[m.ID]
		if p == nil || p.to.Incarnation != m.Incarnation {
			p = &pipe{to: m, queue: make(chan *posted, 100_000), end: make(chan struct{})}
			n.net.wg.Go(func() { n.carry(p) })
			n.net.wg.Go(func() { n.listen(p) })
		}
		now[m.ID] = p
	}
	for id, p := range n.pipes {
		if now[id] != p {
			ended = append(ended, p)
		}
	}
	n.pipes = now
	n.mu.Unlock()
	for _, p := range ended {
		close(p.end)
		for len(p.queue) > 0 {
			select {
			case e := <-p.queue:
				n.Undelivered(p.to.ID, e.Routed)
			default:
			}
		}
	}
	n.SetMembers(list)
}

func (n *testNode) carry(p *pipe) {
	for {
		select {
		case e := <-p.queue:
			p.ask(time.Now())
			time.Sleep(time.Until(e.at.Add(n.net.latency())))
			peer := n.net.meet(n, p)
			if peer == nil {
				continue
			}
			e.Sent = uint64(time.Now().UnixMilli()) - e.Sent
			peer.Receive(n.ID, e.Envelope)
			if n.net.reaches(p.to.ID, n.ID) {
				p.answered()
			}
		case <-p.end:
			return
		case <-n.net.done:
			return
		}
	}
}

// meet returns the node at the end of a pipe, or nil if the message is lost. Like a real peer, it waits a while if that
// node does not know the sender yet.
func (w *network) meet(n *testNode, p *pipe) *testNode {
	for deadline := time.Now().Add(15 * time.Second); time.Now().Before(deadline); time.Sleep(2 * time.Millisecond) {
		w.mu.Lock()
		peer, cut := w.nodes[p.to.ID], w.cut[[2]string{n.ID, p.to.ID}]
		dead := w.dead[n] || peer == nil || w.dead[peer] || peer.self.Incarnation != p.to.Incarnation
		w.mu.Unlock()
		if dead {
			return nil
		}
		select {
		case <-p.end:
			return nil
		case <-w.done:
			return nil
		default:
		}
		if m, ok := peer.Table().Member(n.ID); ok && m.Incarnation == n.self.Incarnation && !cut {
			return peer
		}
	}
	return nil
}

func (w *network) latency() time.Duration {
	if w.random == nil {
		return time.Millisecond
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	d := time.Duration(w.random.IntN(2000)) * time.Microsecond
	if w.random.IntN(50) == 0 {
		d += time.Duration(w.random.IntN(100)) * time.Millisecond
	}
	return d
}

// ask records that an acknowledgement is due.
func (p *pipe) ask(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.asked.IsZero() {
		p.asked = now
	}
}

func (p *pipe) answered() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.asked, p.proven = time.Time{}, true
}

// silent reports whether the peer's acknowledgement is overdue.
func (p *pipe) silent(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.proven && !p.asked.IsZero() && now.Sub(p.asked) >= 300*time.Millisecond
}

// listen suspects a dead or silent peer until it answers again, as the real outbox does.
func (n *testNode) listen(p *pipe) {
	suspected := false
	for tick := time.NewTicker(20 * time.Millisecond); ; {
		select {
		case <-tick.C:
		case <-p.end:
			if suspected {
				n.Suspect(p.to.ID, false)
			}
			return
		case <-n.net.done:
			return
		}
		alive, there, back := n.net.sees(n, p)
		if alive && there && back {
			p.answered() // the queued messages count as in transit
		}
		is := !alive || suspected && !(there && back) || p.silent(time.Now())
		if is != suspected && !n.net.deaf {
			suspected = is
			n.Suspect(p.to.ID, is)
		}
	}
}

// sees reports whether the process at the end of a pipe is alive, and which directions are open.
func (w *network) sees(n *testNode, p *pipe) (alive, there, back bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	peer := w.nodes[p.to.ID]
	alive = peer != nil && !w.dead[peer] && peer.self.Incarnation == p.to.Incarnation
	return alive, !w.cut[[2]string{n.ID, p.to.ID}], !w.cut[[2]string{p.to.ID, n.ID}]
}

func (w *network) reaches(from, to string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.cut[[2]string{from, to}]
}
