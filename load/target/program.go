package target

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"
)

// StartProgram runs a server that is no node, with its log in dir, and waits until it takes
// connections. command gets a free port of 127.0.0.1 and returns the program with its arguments.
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
			_ = c.Close() // it has shown what it should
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

// PID is that of the node's last process.
func (n *Node) PID() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process.cmd.Process.Pid
}
