package monitoring_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"sync"
	"testing"
	"time"

	"rollcall/cmd/serve"
	"rollcall/internal/testkit"
)

// asNode holds the flags with which the test's binary is a node. Each node needs a process: gRPC has
// one logger for a process, which a node's start replaces.
const asNode = "ROLLCALL_TEST_NODE_FLAGS"

func TestMain(m *testing.M) {
	if flags := os.Getenv(asNode); flags == "" {
		m.Run()
	} else if err := runNode(flags); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// runNode serves until the standard input ends.
func runNode(text string) error {
	var flags serve.Flags
	if err := json.Unmarshal([]byte(text), &flags); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	return flags.Run(ctx)
}

// node is a process, with the addresses from its log.
type node struct {
	URL, Admin, Gossip string
	stop               func()
}

var started = regexp.MustCompile(`.*"the node has started".*\n`)

func startNode(t *testing.T, flags *serve.Flags) *node {
	t.Helper()
	text, err := json.Marshal(flags)
	testkit.Must(t, err)
	log, err := os.Create(flags.Data + ".log")
	testkit.Must(t, err)
	defer func() { testkit.Must(t, log.Close()) }()
	c := exec.CommandContext(context.WithoutCancel(t.Context()), os.Args[0])
	c.Env, c.Stdout, c.Stderr = append(os.Environ(), asNode+"="+string(text)), log, log
	input, err := c.StdinPipe()
	testkit.Must(t, err)
	testkit.Must(t, c.Start())
	n := &node{stop: sync.OnceFunc(func() {
		_ = input.Close()
		if err := c.Wait(); err != nil {
			t.Errorf("%v\n%s", err, read(t, log.Name()))
		}
	})}
	t.Cleanup(n.stop)
	if !within(2*time.Minute, func() bool { return json.Unmarshal([]byte(started.FindString(read(t, log.Name()))), n) == nil }) {
		t.Fatal("the node has not started:", read(t, log.Name()))
	}
	return n
}
