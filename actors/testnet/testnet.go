// Package testnet carries messages between nodes of one process, for tests in virtual time.
//
// A message takes a millisecond at least and keeps its place among those between the same
// two nodes. Tests cut connections, lose messages and make nodes slow to reach.
package testnet

import (
	"errors"
	"sync"
	"time"

	"rollcall/cluster/topology"
	"rollcall/messages"
)

// Node is a node that messages are carried to and from.
type Node interface {
	Receive(from string, e *messages.Envelope)
	Header() (epoch, table uint64)
	Table() *topology.Table
}

// Net joins the nodes. The zero Net is ready.
type Net struct {
	carriers sync.WaitGroup
	stop     chan struct{}

	mu    sync.Mutex
	nodes map[string]Node // that can be reached
	lose  func(from, to string, e *messages.Envelope) bool
	slow  string // a node to which every message takes delay
	delay time.Duration
}

// Link is one node's way to the others; it is the cluster.Links of that node.
type Link struct {
	net  *Net
	id   string
	node Node

	mu    sync.Mutex
	pipes map[string]chan *delayed
}

type delayed struct {
	*messages.Envelope
	arrives time.Time
}

// Join makes a node reachable and returns its way to the others.
func (n *Net) Join(id string, node Node) *Link {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.nodes == nil {
		n.nodes, n.stop = map[string]Node{}, make(chan struct{})
	}
	n.nodes[id] = node
	return &Link{net: n, id: id, node: node, pipes: map[string]chan *delayed{}}
}

// Kill cuts a node off for good, as if its process had ended.
func (n *Net) Kill(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.nodes, id)
}

// Up reports whether a node has joined and was not killed.
func (n *Net) Up(id string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.nodes[id] != nil
}

// Lose sets which messages are lost from here on; nil loses none.
func (n *Net) Lose(f func(from, to string, e *messages.Envelope) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lose = f
}

// Delay makes every message to one node take so long from here on.
func (n *Net) Delay(to string, by time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slow, n.delay = to, by
}

// Close ends the goroutines that carry messages. The nodes are closed before.
func (n *Net) Close() {
	if n.stop != nil {
		close(n.stop)
	}
	n.carriers.Wait()
}

func (n *Net) delayTo(to string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	if to != n.slow {
		return 0
	}
	return n.delay
}

// receiver is the node that a message reaches, nil where it is lost.
func (n *Net) receiver(from, to string, e *messages.Envelope) Node {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.nodes[from] == nil || n.nodes[to] == nil || n.lose != nil && n.lose(from, to, e) {
		return nil
	}
	return n.nodes[to]
}

var errNoPeer = errors.New("testnet: no such peer")

// maxMessage is what the real way to other nodes takes.
const maxMessage = 3 << 20

// Send carries a message to an actor.
func (l *Link) Send(to string, r *messages.Routed) error {
	if r.SizeVT() > maxMessage {
		return messages.ErrTooLarge
	}
	return l.post(to, &messages.Envelope{Routed: []*messages.Routed{r}})
}

// Return carries a message back that could not be delivered.
func (l *Link) Return(to string, r *messages.Routed) error {
	return l.post(to, &messages.Envelope{Returned: []*messages.Routed{r}})
}

// Notify carries states to another gateway.
func (l *Link) Notify(to string, m *messages.Notify) error {
	return l.post(to, &messages.Envelope{Notifies: []*messages.Notify{m}})
}

// overWire is an envelope as it comes off the wire.
func overWire(e *messages.Envelope) (*messages.Envelope, error) {
	wire, err := e.MarshalVT()
	if err != nil {
		return nil, err
	}
	arrived := new(messages.Envelope)
	return arrived, arrived.UnmarshalVT(wire)
}

func (l *Link) post(to string, e *messages.Envelope) error {
	if _, ok := l.node.Table().Member(to); !ok {
		return errNoPeer
	}
	e.Epoch, e.Table = l.node.Header()
	sent, err := overWire(e)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	pipe := l.pipes[to]
	if pipe == nil {
		pipe = make(chan *delayed, 100_000)
		l.pipes[to] = pipe
		l.net.carriers.Go(func() { l.carry(to, pipe) })
	}
	pipe <- &delayed{sent, time.Now().Add(l.net.delayTo(to))}
	return nil
}

func (l *Link) carry(to string, pipe chan *delayed) {
	for {
		select {
		case e := <-pipe:
			time.Sleep(max(time.Until(e.arrives), time.Millisecond))
			if node := l.net.receiver(l.id, to, e.Envelope); node != nil {
				node.Receive(l.id, e.Envelope)
			}
		case <-l.net.stop:
			return
		}
	}
}
