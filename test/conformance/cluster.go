package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"rollcall/internal/ownkeys"
	"rollcall/internal/pause"
	"rollcall/test/nodetest"
)

// startTime is how long a node or a driver may take to start on a busy machine.
const startTime = 2 * time.Minute

// cluster is the nodes that all stories share. Each story has its own tenant in it.
type cluster struct {
	store   *node // keeps all users, and serves clients too
	gateway *node // only serves clients

	program string
	dir     string
	name    string
	key     ownkeys.Key
	numbers atomic.Int64 // for the names of nodes and tenants
	// starting has a place for each process that may be starting. Twenty virtual machines at once would starve the
	// stories that have begun.
	starting chan struct{}
}

type node struct {
	*nodetest.Process
	nodetest.Addresses
}

// startCluster runs program, or else the program of this clone.
func startCluster(ctx context.Context, program string) (*cluster, error) {
	var err error
	if program == "" {
		if program, err = nodetest.Program(); err != nil {
			return nil, err
		}
	}
	c := &cluster{program: program, name: "conformance-" + strings.ToLower(rand.Text()), starting: make(chan struct{}, 2)}
	if c.dir, err = os.MkdirTemp("", "rollcall-conformance-"); err != nil {
		return nil, err
	}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

func (c *cluster) start(ctx context.Context) error {
	secret := []byte(rand.Text() + rand.Text())
	keys, err := ownkeys.ParseSecrets(secret)
	if err != nil {
		return err
	}
	c.key = keys[0]
	if err := os.WriteFile(filepath.Join(c.dir, "secret"), secret, 0o600); err != nil {
		return err
	}
	if c.store, err = c.startNode(ctx); err != nil {
		return err
	}
	c.gateway, err = c.startGateway(ctx)
	return err
}

func (c *cluster) close() error {
	for _, n := range []*node{c.gateway, c.store} {
		if n != nil {
			n.Kill()
		}
	}
	return os.RemoveAll(c.dir)
}

// startGateway adds a node that keeps no users, so that its end concerns only its own clients. The caller ends it.
func (c *cluster) startGateway(ctx context.Context) (*node, error) {
	return c.startNode(ctx, "--roles=gateway", "--join="+c.store.Gossip)
}

func (c *cluster) startNode(ctx context.Context, more ...string) (*node, error) {
	data := filepath.Join(c.dir, fmt.Sprint("node", c.numbers.Add(1)))
	flags := []string{
		"serve", "--listen=127.0.0.1:0", "--admin-listen=127.0.0.1:0", "--gossip-listen=" + nodetest.GossipAddress("127.0.0.1:0"),
		"--cluster=" + c.name, "--expect=1", "--data=" + data, "--no-fsync", "--max-sockets-per-address=2000",
		"--token-secret-file=" + filepath.Join(c.dir, "secret"), "--tenant-claim=org", "--default-policy=changeInterval=0",
	}
	log := &nodetest.Log{}
	cmd := exec.Command(c.program, append(flags, more...)...)
	cmd.Stdout = log
	cmd.Stderr = log
	// A node that inherited the user's settings might join a real cluster.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "ROLLCALL_") })
	process, err := nodetest.StartProcess(cmd, nil)
	if err != nil {
		return nil, fmt.Errorf("start a node: %w", err)
	}
	n := &node{Process: process}
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	for n.Alive() && pause.For(ctx, pollEvery) == nil {
		n.Addresses = log.Addresses()
		if n.URL != "" && nodetest.Ready(n.URL) == nil {
			return n, nil
		}
	}
	n.Kill()
	return nil, fmt.Errorf("a node has not become ready; its log:\n%s", log)
}
