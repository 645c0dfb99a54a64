//go:build integration

package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"rollcall/test/javasdk"
	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

func sharedCluster(t *testing.T) *cluster {
	t.Helper()
	testkit.NoRace(t) // the drivers and the nodes are built without the detector
	t.Parallel()
	c, err := startCluster(t.Context(), *nodeProgram)
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, c.close()) })
	return c
}

func TestOtherClientsConform(t *testing.T) {
	c := sharedCluster(t)
	var judging sync.WaitGroup // parallel subtests would be limited to the number of CPUs, although they are idle
	for name, driver := range map[string]func(*testing.T) options{
		"go-json": func(t *testing.T) options {
			return options{command: []string{goDriver(t), "-json"}, need: optionalParts}
		},
		"typescript": func(t *testing.T) options {
			node := testkit.Program(t, "node")
			build(t, testkit.Program(t, "npm"), "--prefix", filepath.Join(testkit.Root(t), "sdk"), "run", "build")
			return options{command: []string{node, "drivers/typescript.mts"}, need: optionalParts}
		},
		"java": func(t *testing.T) options {
			return options{command: javasdk.Build(t).Compile(t, "drivers/Driver.java").Java(t, "Driver"), need: optionalParts}
		},
		"python": func(t *testing.T) options {
			return options{command: []string{testkit.Program(t, "python3-websockets"), "-B", "drivers/python.py"}}
		},
	} {
		judging.Go(func() {
			t.Run(name, func(t *testing.T) {
				o := driver(t)
				o.stories = stories
				testkit.Must(t, judge(t.Context(), c, o, t.Output()))
			})
		})
	}
	judging.Wait()
}

// The watcher adds only a command line to the client that the suite judges.
func TestPythonWatcher(t *testing.T) {
	c := sharedCluster(t)
	python := testkit.Program(t, "python3-websockets")
	var out *nodetest.Log
	var watcher *nodetest.Process
	prints := func(want string) claim {
		return claim{"the watcher prints " + want, func() (string, bool) { return out.String(), strings.Contains(out.String(), want) }}
	}
	smoke := story{name: "watcher", tell: func(s *stage) {
		token, err := s.userToken(me, startTime)
		s.must(err)
		script := filepath.Join(testkit.Root(t), "examples", "python", "watcher.py")
		server := s.address(c.gateway)
		watcher, out = nodetest.Background(t, exec.Command(python, "-B", script, "--server", server.url()+"/", "--token-command", "echo "+token, "alice", "bob"))
		s.await(ruleBatches, prints("alice Offline Offline\n"), prints("bob Offline Offline\n"))
		s.takeDown(server)
		s.change("alice", inACall)
		server.set(passing)
		s.await(ruleReconnect, prints("alice Busy InACall\n"))
		s.closeAsOperator()
		s.await(ruleReconnect, claim{"the watcher ends", func() (string, bool) { return out.String(), !watcher.Alive() }})
	}}
	o := options{command: []string{python, "-B", "drivers/python.py"}} // it is never told to connect
	if r := play(t.Context(), c, smoke, o); r.verdict != passed {
		t.Fatal(r.report(o))
	}
	if err := watcher.Wait(patience); err == nil || !strings.Contains(out.String(), "closed_by_operator") {
		t.Errorf("got %v, want the watcher to fail with the node's reason", err)
	}
	if count := strings.Count(out.String(), "bob "); count != 1 {
		t.Errorf("bob was printed %d times, although he has not changed", count)
	}
}
