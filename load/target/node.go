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

// Node is a child, one process at a time. Its addresses and its data stay.
type Node struct {
	URL    string
	Admin  string
	Gossip string // host:port; empty: it is alone
	Log    string // file, over all its processes

	name    string
	data    string // directory
	peer    string // host:port
	program string
	args    []string
	failed  chan<- error

	started   time.Time     // the first process
	startTime time.Duration // of the first process, until it was ready

	mu      sync.Mutex
	process *process // nil: none was started
}

// process is one of a node's.
type process struct {
	cmd       *exec.Cmd
	endWanted bool          // its end is wanted; guarded by Node.mu
	ended     chan struct{} // closed when it has ended
	err       error         // how it ended, set before
}

const (
	readyTime = 30 * time.Second
	stopTime  = 20 * time.Second
	drainTime = 45 * time.Second // the node's own bound is 30 s
	waitTime  = 5 * time.Millisecond
)

// join makes the node a member of the cluster that the nodes are.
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

// launch starts a process from a thread that stays until the process has ended:
// the signal of attributes follows the thread, not this process. The caller that
// ends the node waits for it.
func (n *Node) launch() error {
	log, err := os.OpenFile(n.Log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // the child has its own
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

// configuresNode is true for a variable that a node reads. A child that inherited it
// might join the operator's cluster.
func configuresNode(variable string) bool {
	return strings.HasPrefix(variable, "ROLLCALL_") && !strings.HasPrefix(variable, "ROLLCALL_TEST_")
}

// exited says that a process has ended.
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
	default: // the first ones say enough
	}
}

func (n *Node) exitError(err error) error {
	if err == nil {
		err = errors.New("exit status 0")
	}
	return fmt.Errorf("%s has ended, its log is %s: %w\n%s", n.name, n.Log, err, n.tail())
}

// running is the process, with its end wanted or not from now on; nil when it has
// ended or was never started.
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

// ErrNotRunning says that a fault meets a node without a process.
var ErrNotRunning = errors.New("the node does not run")

// Kill ends the process in the hardest way and waits for that.
func (n *Node) Kill() error { return n.end(syscall.SIGKILL, stopTime) }

// Wipe is Kill, and the loss of the disk: the node comes back with nothing.
func (n *Node) Wipe() error {
	if err := n.Kill(); err != nil {
		return err
	}
	return os.RemoveAll(n.data)
}

// Terminate ends the process as an operator does: it hands over what it has and
// ends, which is waited for.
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

// Pause stops the process where it is; Resume lets it go on.
func (n *Node) Pause() error { return n.signal(sigStop) }

// Resume ends a Pause.
func (n *Node) Resume() error { return n.signal(sigCont) }

func (n *Node) signal(s syscall.Signal) error {
	p := n.running(false)
	if p == nil {
		return fmt.Errorf("%s: %w", n.name, ErrNotRunning)
	}
	return p.cmd.Process.Signal(s)
}

// Return starts the node again after its process has ended, with the data that
// it has, and waits until it is ready.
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
		err := Ready(ctx, n.URL)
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

// checkCluster asks the node whether so many members take part in its cluster, and all
// their shards are in place.
func (n *Node) checkCluster(ctx context.Context, members int) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.Admin+"/admin/v1/cluster", nil)
	if err != nil {
		return err
	}
	res, err := client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }() // it was read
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

// tail is the end of the node's log.
func (n *Node) tail() string {
	text, _ := os.ReadFile(n.Log) // best effort
	return string(text[max(0, len(text)-2000):])
}

// stop ends the node if it runs; with hard it need not hand over anything.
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

// client asks nodes for small things, a connection each.
var client = http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
	DisableKeepAlives: true, Proxy: http.ProxyFromEnvironment,
}}

// Ready asks a node whether it should get traffic.
func Ready(ctx context.Context, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/readyz", nil)
	if err != nil {
		return err
	}
	res, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("no node answers at %s: %w", url, err)
	}
	defer func() { _ = res.Body.Close() }() // only the status counts
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s is not ready: its /readyz is answered %s", url, res.Status)
	}
	return nil
}
