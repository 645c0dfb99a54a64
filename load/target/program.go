package target

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"
)

// StartProgram starts a server other than Rollcall, with its log in dir, and waits until it accepts connections.
// command receives a free port on 127.0.0.1 and returns the command line.
func StartProgram(ctx context.Context, name, dir string, command func(port int) ([]string, error)) (*Node, error) {
	free, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	argv, err := command(free[0])
	if err != nil {
		return nil, err
	}
	n := &Node{URL: "http://" + local(free[0]), Log: filepath.Join(dir, name+".log"), name: name, program: argv[0], args: argv[1:]}
	if err := n.launch(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, readyTime)
	defer cancel()
	for {
		c, err := net.Dial("tcp", local(free[0]))
		if err == nil {
			_ = c.Close()
			return n, nil
		}
		select {
		case <-n.process.ended:
			return nil, n.exitError(n.process.err)
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("%s takes no connection: %w\n%s", name, err, n.tail()), n.Kill())
		case <-time.After(waitTime):
		}
	}
}

// PID returns the process ID of the node's latest process.
func (n *Node) PID() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process.cmd.Process.Pid
}
