package target

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Node is a node that runs as a child process. It keeps its addresses and data across restarts.
type Node struct {
	URL    string
	Admin  string
	Gossip string // host:port; empty for a standalone node
	Log    string // path of the log file, which restarts append to

	name    string
	data    string // directory
	listen  string // host:port
	peer    string // host:port
	probed  string // the URL that is asked whether the node is ready
	program string
	args    []string
	failed  chan<- error

	started   time.Time     // when the first process was started
	startTime time.Duration // how long the first process took to become ready

	mu      sync.Mutex
	process *process // the latest process; nil before the first start
}

// process is one run of a node's program.
type process struct {
	cmd       *exec.Cmd
	endWanted bool          // the load tester asked the process to exit; guarded by Node.mu
	ended     chan struct{} // closed when the process has exited
	err       error         // the result of Wait; set before ended is closed
}

const (
	readyTime = 30 * time.Second
	stopTime  = 20 * time.Second
	drainTime = 45 * time.Second // longer than the node's own drain timeout of 30 s
	waitTime  = 5 * time.Millisecond
)

// join adds the flags that make n form a cluster with the other nodes in all.
func (n *Node) join(all []*Node) {
	if n.Gossip == "" {
		return
	}
	n.args = append(n.args, "--cluster", ClusterName, "--gossip-listen", n.Gossip, "--peer-listen", n.peer)
	for _, other := range all {
		if other != n {
			n.args = append(n.args, "--join", other.Gossip)
		}
	}
}

// launch starts the node's process from a locked OS thread that lives until the process exits. Linux sends the
// parent-death signal when that thread ends, not when this process does.
func (n *Node) launch() error {
	log, err := os.OpenFile(n.Log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // the child has its own descriptor
	p := &process{cmd: exec.Command(n.program, n.args...), ended: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = log, log
	p.cmd.SysProcAttr, p.cmd.Env = attributes(), slices.DeleteFunc(os.Environ(), configuresNode)
	if n.started.IsZero() {
		n.started = time.Now()
	}
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		err := p.cmd.Start()
		started <- err
		if err == nil {
			n.exited(p, p.cmd.Wait())
		}
	}()
	if err := <-started; err != nil {
		return fmt.Errorf("starting %s: %w", n.program, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.process = p
	return nil
}

// configuresNode reports whether a node would read the environment variable. A child that inherited one might join the
// operator's real cluster.
func configuresNode(variable string) bool {
	return strings.HasPrefix(variable, "ROLLCALL_") && !strings.HasPrefix(variable, "ROLLCALL_TEST_")
}

// exited records that p has exited. Unless the exit was requested, it sends an error to Fleet.Failed.
func (n *Node) exited(p *process, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p.err = err
	close(p.ended)
	if p.endWanted {
		return
	}
	select {
	case n.failed <- n.exitError(err):
	default: // the channel already holds earlier failures
	}
}

func (n *Node) exitError(err error) error {
	if err == nil {
		err = errors.New("exit status 0")
	}
	return fmt.Errorf("%s has ended, its log is %s: %w\n%s", n.name, n.Log, err, n.tail())
}

// running returns the node's running process, or nil. If toEnd is true, it marks the process's exit as expected.
func (n *Node) running(toEnd bool) *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil {
		return nil
	}
	select {
	case <-n.process.ended:
		return nil
	default:
	}
	n.process.endWanted = n.process.endWanted || toEnd
	return n.process
}

// ErrNotRunning is returned when a fault is injected into a node that is not running.
var ErrNotRunning = errors.New("the node does not run")

// Kill sends SIGKILL and waits for the process to exit.
func (n *Node) Kill() error { return n.end(syscall.SIGKILL, stopTime) }

// Wipe kills the node and deletes its data directory.
func (n *Node) Wipe() error {
	if err := n.Kill(); err != nil {
		return err
	}
	return os.RemoveAll(n.data)
}

// Terminate sends SIGTERM and waits until the node has drained and exited.
func (n *Node) Terminate() error { return n.end(syscall.SIGTERM, drainTime) }

func (n *Node) end(s syscall.Signal, most time.Duration) error {
	p := n.running(true)
	if p == nil {
		return fmt.Errorf("%s: %w", n.name, ErrNotRunning)
	}
	if err := p.cmd.Process.Signal(s); err != nil {
		return err
	}
	select {
	case <-p.ended:
	case <-time.After(most):
		return fmt.Errorf("%s did not end within %s of %s, see %s", n.name, most, s, n.Log)
	}
	if s == syscall.SIGTERM && p.err != nil {
		return fmt.Errorf("%s ended badly, its log is %s: %w\n%s", n.name, n.Log, p.err, n.tail())
	}
	return nil
}

// Pause suspends the process with SIGSTOP.
func (n *Node) Pause() error { return n.signal(sigStop) }

// Resume continues a paused process.
func (n *Node) Resume() error { return n.signal(sigCont) }

func (n *Node) signal(s syscall.Signal) error {
	p := n.running(false)
	if p == nil {
		return fmt.Errorf("%s: %w", n.name, ErrNotRunning)
	}
	return p.cmd.Process.Signal(s)
}

// Return restarts a stopped node with its existing data and waits until it is ready.
func (n *Node) Return(ctx context.Context) error {
	if n.running(false) != nil {
		return fmt.Errorf("%s runs already", n.name)
	}
	if err := n.launch(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, readyTime)
	defer cancel()
	return n.ready(ctx)
}

func (n *Node) ready(ctx context.Context) error {
	for {
		err := Ready(ctx, n.probed)
		if err == nil {
			if n.startTime == 0 {
				n.startTime = time.Since(n.started)
			}
			return nil
		}
		n.mu.Lock()
		p := n.process
		n.mu.Unlock()
		select {
		case <-p.ended:
			return n.exitError(p.err)
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready after %s: %w\n%s", n.name, readyTime, err, n.tail())
		case <-time.After(waitTime):
		}
	}
}

// checkCluster returns an error unless the node sees the given number of live members and all its shards and replicas
// have settled.
func (n *Node) checkCluster(ctx context.Context, members int) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.Admin+"/admin/v1/cluster", nil)
	if err != nil {
		return err
	}
	res, err := client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	var view struct {
		Members []struct {
			State    string
			Admitted bool
		}
		Shards struct{ Settled bool }
		Copies *struct{ Unsettled, Pulls int }
	}
	if err := json.NewDecoder(io.LimitReader(res.Body, mostMetrics)).Decode(&view); err != nil {
		return fmt.Errorf("%s: %w", n.name, err)
	}
	there := 0
	for _, m := range view.Members {
		if m.Admitted && m.State == "alive" {
			there++
		}
	}
	if there < members || !view.Shards.Settled || view.Copies != nil && view.Copies.Unsettled+view.Copies.Pulls > 0 {
		return fmt.Errorf("%s sees %d of %d members, shards in place: %v", n.name, there, members, view.Shards.Settled)
	}
	return nil
}

// tail returns the end of the node's log.
func (n *Node) tail() string {
	text, _ := os.ReadFile(n.Log) // best effort
	return string(text[max(0, len(text)-2000):])
}

// stop stops the node if it is running. If hard is true, it kills the node instead of draining it.
func (n *Node) stop(hard bool) error {
	p := n.running(true)
	if p == nil {
		return nil
	}
	if hard {
		return n.Kill()
	}
	_ = p.cmd.Process.Signal(sigCont) // it may be paused
	err := n.end(syscall.SIGTERM, drainTime)
	if n.running(true) != nil {
		err = errors.Join(err, n.Kill())
	}
	return err
}

// client is used for short requests to nodes. It opens a new connection for each.
var client = http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
	DisableKeepAlives: true, Proxy: http.ProxyFromEnvironment,
}}

// Ready returns nil if the node's /readyz reports that it is ready.
func Ready(ctx context.Context, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/readyz", nil)
	if err != nil {
		return err
	}
	res, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("no node answers at %s: %w", url, err)
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s is not ready: its /readyz is answered %s", url, res.Status)
	}
	return nil
}
