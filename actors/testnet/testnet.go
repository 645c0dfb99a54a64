// Package testnet carries messages between nodes in one process, for tests in virtual time. A message takes at least a
// millisecond, and messages between two nodes keep their order. Tests can cut off nodes, lose messages and delay them.
package testnet

import (
	"errors"
	"sync"
	"time"

	"rollcall/cluster/topology"
	"rollcall/messages"
)

// Node is the receiving side of a node in the network.
type Node interface {
	Receive(from string, e *messages.Envelope)
	Header() (epoch, table uint64)
	Table() *topology.Table
}

// Net connects nodes. The zero value is ready to use.
type Net struct {
	carriers sync.WaitGroup
	stop     chan struct{}

	mu    sync.Mutex
	nodes map[string]Node // the reachable nodes, by ID
	lose  func(from, to string, e *messages.Envelope) bool
	slow  string // the ID of the node whose incoming messages are delayed
	delay time.Duration
}

// Link sends one node's messages to the others. It implements cluster.Links.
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

// Join makes a node reachable and returns the Link for its outgoing messages.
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

// Lose drops all later messages for which f returns true. A nil f drops none.
func (n *Net) Lose(f func(from, to string, e *messages.Envelope) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lose = f
}

// Delay makes all later messages to one node take the given time.
func (n *Net) Delay(to string, by time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slow, n.delay = to, by
}

// Close stops the goroutines that carry messages. Close the nodes first.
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

// receiver returns the node that a message reaches, or nil if the message is lost.
func (n *Net) receiver(from, to string, e *messages.Envelope) Node {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.nodes[from] == nil || n.nodes[to] == nil || n.lose != nil && n.lose(from, to, e) {
		return nil
	}
	return n.nodes[to]
}

var errNoPeer = errors.New("testnet: no such peer")

// maxMessage is the size limit of the real transport between nodes, in bytes.
const maxMessage = 3 << 20

// Send carries a message to an actor.
func (l *Link) Send(to string, r *messages.Routed) error {
	if r.SizeVT() > maxMessage {
		return messages.ErrTooLarge
	}
	return l.post(to, &messages.Envelope{Routed: []*messages.Routed{r}})
}

// Return carries an undeliverable message back to its sender.
func (l *Link) Return(to string, r *messages.Routed) error {
	return l.post(to, &messages.Envelope{Returned: []*messages.Routed{r}})
}

// Notify carries states to another gateway.
func (l *Link) Notify(to string, m *messages.Notify) error {
	return l.post(to, &messages.Envelope{Notifies: []*messages.Notify{m}})
}

// overWire returns a copy of an envelope, encoded and decoded as by the real transport.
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
