package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"rollcall/internal/pause"
)

// Config describes the nodes to start.
type Config struct {
	Command  []string // the program, and any arguments that precede the serve command
	Dir      string   // directory for the nodes' data and logs; Stop does not remove it
	Nodes    int      // 0 means 1
	Gateways int      // the first so many nodes only serve clients, and the others only store users; 0 if all do both
	Issuer   string
	Audience string
	Sockets  int      // connections that each node must accept; negative keeps the default limits
	NoFsync  bool     // do not force commits to the disk
	More     []string // extra flags for each node; with --tls-cert its URL is https
	Stored   *Stored  // initial contents of the stores; nil for empty stores
	Floor    bool     // run the floor server instead of nodes
}

// ClusterName is the name of a cluster that the load tester starts.
const ClusterName = "loadtest"

// Fleet is a set of nodes that run as child processes. Its methods are not safe for concurrent use, but another
// goroutine may inject faults into its nodes.
type Fleet struct {
	Nodes    []*Node
	gateways int // see Config
	failed   chan error
}

// Start starts the nodes and waits until all are ready and have formed a cluster. They run until Stop is called or this
// process exits.
func Start(ctx context.Context, c Config) (*Fleet, error) {
	count := max(c.Nodes, 1)
	free, err := freePorts(count * portsEach)
	if err != nil {
		return nil, err
	}
	fleet := &Fleet{gateways: c.Gateways, failed: make(chan error, count)}
	for i := range count {
		fleet.Nodes = append(fleet.Nodes, newNode(c, i, free[i*portsEach:], fleet.failed))
	}
	if err := fleet.fill(c.Stored); err != nil {
		return nil, err
	}
	for _, n := range fleet.Nodes {
		n.join(fleet.Nodes)
		if err := n.launch(); err != nil {
			return nil, errors.Join(err, fleet.Stop())
		}
	}
	if err := fleet.settled(ctx); err != nil {
		return nil, errors.Join(err, fleet.Stop())
	}
	return fleet, nil
}

// fill writes all of s into the store of every node.
func (f *Fleet) fill(s *Stored) error {
	if s == nil {
		return nil
	}
	errs, now := make([]error, len(f.Nodes)), time.Now()
	var filling sync.WaitGroup
	stores := f.Nodes[f.gateways:]
	for i, n := range stores {
		filling.Go(func() { errs[i] = s.write(n.data, now, len(stores) == 1) })
	}
	filling.Wait()
	return errors.Join(errs...)
}

// settled waits until every node is ready and sees all others.
func (f *Fleet) settled(ctx context.Context) error {
	patience := readyTime * time.Duration(1+len(f.Nodes)/5) // they share the machine's CPUs
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, n := range f.Nodes {
		if err := n.ready(ctx); err != nil {
			return err
		}
	}
	if len(f.Nodes) == 1 {
		return nil
	}
	for {
		missing := f.notSynced(ctx)
		if missing == nil {
			return nil
		}
		if pause.For(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("the nodes have not formed a cluster after %s: %w", patience, missing)
		}
	}
}

// Synced waits until every node holds all the data that it is responsible for.
func (f *Fleet) Synced(ctx context.Context) error {
	for f.notSynced(ctx) != nil {
		if err := pause.For(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// StartTime returns the longest time that a node took from its first start until it was ready.
func (f *Fleet) StartTime() (longest time.Duration) {
	for _, n := range f.Nodes {
		longest = max(longest, n.startTime)
	}
	return longest
}

// Written returns the bytes that the running nodes have written to disks since they started, or 0 if that is unknown.
func (f *Fleet) Written() (bytes float64) {
	for _, n := range f.Nodes {
		if p := n.running(false); p != nil {
			bytes += writtenBy(p.cmd.Process.Pid)
		}
	}
	return bytes
}

func (f *Fleet) notSynced(ctx context.Context) error {
	for _, n := range f.Nodes {
		if err := n.checkCluster(ctx, len(f.Nodes)); err != nil {
			return err
		}
	}
	return nil
}

// Failed returns a channel that receives an error for each node that exits unexpectedly.
func (f *Fleet) Failed() <-chan error { return f.failed }

// URLs returns the public URLs of the nodes that serve clients.
func (f *Fleet) URLs() []string {
	return each(f.Nodes[:cmp.Or(f.gateways, len(f.Nodes))], func(n *Node) string { return n.URL })
}

// Admins returns the URLs of the nodes' admin listeners.
func (f *Fleet) Admins() []string {
	return each(f.Nodes, func(n *Node) string { return n.Admin })
}

// Stores returns the nodes' data directories.
func (f *Fleet) Stores() []string {
	return each(f.Nodes, func(n *Node) string { return n.data })
}

func each(nodes []*Node, of func(*Node) string) (all []string) {
	for _, n := range nodes {
		all = append(all, of(n))
	}
	return all
}

// Stop stops the nodes and waits for them. If a node exits with an error, the result includes the end of its log.
func (f *Fleet) Stop() error {
	errs := make([]error, len(f.Nodes))
	var stopping sync.WaitGroup
	for i, n := range f.Nodes {
		stopping.Go(func() { errs[i] = n.stop(len(f.Nodes) > 1) })
	}
	stopping.Wait()
	return errors.Join(errs...)
}

// arguments returns the command-line arguments for the node n.
func (c *Config) arguments(n *Node) []string {
	args := append([]string{}, c.Command[1:]...)
	if c.Floor {
		return append(args, "floor", "--listen", n.listen, "--admin-listen", strings.TrimPrefix(n.Admin, "http://"))
	}
	args = append(args, "serve",
		"--listen", n.listen, "--admin-listen", strings.TrimPrefix(n.Admin, "http://"), "--data", n.data,
		"--issuer", c.Issuer, "--audience", c.Audience)
	if c.Sockets >= 0 {
		most := strconv.Itoa(2*c.Sockets + 1000) // in a storm, all clients may reconnect before their old sockets are closed
		args = append(args, "--max-sockets", most, "--max-sockets-per-address", most, "--max-handshakes", "100000")
	}
	if c.NoFsync {
		args = append(args, "--no-fsync")
	}
	return append(args, c.More...)
}

// portsEach is the number of ports reserved for each node.
const portsEach = 4

func newNode(c Config, i int, free []int, failed chan<- error) *Node {
	name := fmt.Sprintf("node%d", i+1)
	n := &Node{
		URL: "http://" + local(free[0]), Admin: "http://" + local(free[1]),
		Log: filepath.Join(c.Dir, name+".log"), data: filepath.Join(c.Dir, name), name: name, program: c.Command[0], failed: failed,
	}
	n.listen, n.probed = local(free[0]), n.URL
	if slices.Contains(c.More, "--tls-cert") {
		n.URL, n.probed = "https://"+n.listen, n.Admin
	}
	if c.Nodes > 1 {
		n.Gossip, n.peer = local(free[2]), local(free[3])
	}
	n.args = c.arguments(n)
	switch {
	case i < c.Gateways:
		n.args = append(n.args, "--roles", "gateway")
	case c.Gateways > 0:
		n.args = append(n.args, "--roles", "presence")
	}
	return n
}
