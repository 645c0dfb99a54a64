package nodetest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"syscall"
	"testing"

	"rollcall/test/testkit"
)

// Node is a process of the real program that serves.
type Node struct {
	*Process
	Addresses
	Log *Log
}

// Addresses are those at which a node listens.
type Addresses struct {
	URL    string // the URL for clients
	Admin  string // the URL of the admin listener, if there is one
	Gossip string // the address at which others join, if the node is a member of a cluster
}

// Flags returns the flags of a node on free loopback ports, with a new store that is not synced, followed by more. A
// later flag overrides an earlier one. A member of a cluster gets a [GossipAddress].
func Flags(t testing.TB, more ...string) []string {
	data := filepath.Join(t.TempDir(), "data")
	return withGossipAddress(append([]string{"--listen=" + anyPort, "--admin-listen=" + anyPort, "--no-fsync", "--data=" + data}, more...))
}

// Command returns a command that runs the real program. It skips the test under go test -short, which has no time to
// link the program.
func Command(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	testkit.Slow(t)
	path, err := Program()
	testkit.Must(t, err)
	cmd := exec.CommandContext(t.Context(), path, args...)
	testkit.KillWithParent(cmd)
	return cmd
}

var startLine = regexp.MustCompile(`the node has started.*\n`)

// Start runs a node with [Flags] until the test ends, and returns when it listens. A member of a cluster is ready only
// later: see [AwaitReady]. The node's log level must include info.
func Start(t testing.TB, flags ...string) *Node {
	t.Helper()
	n := &Node{}
	n.Process, n.Log = Background(t, Command(t, append([]string{"serve"}, Flags(t, flags...)...)...))
	testkit.Eventually(t, "the node has started", func() bool {
		ended := !n.Alive() // before the log is read, so that the log of an ended node is complete
		n.Addresses = n.Log.Addresses()
		if n.URL == "" && ended {
			t.Fatal("the node has not started:", n.err)
		}
		return n.URL != ""
	})
	return n
}

// Addresses returns those of the node that writes the log. They are empty until it has started.
func (l *Log) Addresses() Addresses {
	line := startLine.FindString(l.String())
	return Addresses{URL: attribute(line, "url"), Admin: attribute(line, "admin"), Gossip: attribute(line, "gossip")}
}

// attribute returns a value without spaces from a line of a text or JSON log, or "".
func attribute(line, key string) string {
	if found := regexp.MustCompile(`[ "]` + key + `(?:=|":)"?([^\s"]*)`).FindStringSubmatch(line); found != nil {
		return found[1]
	}
	return ""
}

// Stop sends SIGTERM, unless the node has ended, and fails the test unless the node exits with status 0.
func (n *Node) Stop(t testing.TB) {
	t.Helper()
	_ = n.Signal(syscall.SIGTERM) // Wait reports how an ended process has ended
	if err := n.Wait(testkit.MaxWait); err != nil {
		t.Error("stopping the node:", err)
	}
}

// Background starts any command, collects its output, and kills it when the test ends.
func Background(t testing.TB, cmd *exec.Cmd) (*Process, *Log) {
	t.Helper()
	log := NewLog(t)
	cmd.Stdout, cmd.Stderr = log, log
	p, err := StartProcess(cmd, nil)
	testkit.Must(t, err)
	t.Cleanup(p.Kill)
	return p, log
}

// Log collects output. It is safe for concurrent use.
type Log struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// NewLog returns a Log whose end is shown if the test fails.
func NewLog(t testing.TB) *Log {
	const shown = 8000
	l := &Log{}
	t.Cleanup(func() {
		if text := l.String(); t.Failed() {
			t.Logf("the end of a log:\n%s", text[max(0, len(text)-shown):])
		}
	})
	return l
}

func (l *Log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// AwaitReady waits until the node at url reports that it should get traffic.
func AwaitReady(t testing.TB, url string) {
	t.Helper()
	testkit.Await(t, func() error { return Ready(url) })
}

// Ready returns an error unless the node at url reports that it should get traffic.
func Ready(url string) error {
	_, err := get(url + "/readyz")
	return err
}

// Token asks the development node at url for the token of a demo user, or of the demo application if login is "app".
func Token(t testing.TB, url, login string) string {
	t.Helper()
	query := "user=" + login
	if login == "app" {
		query = "app=1"
	}
	body, err := get(url + "/dev/token?" + query)
	testkit.Must(t, err)
	var grant struct {
		Token string `json:"access_token"`
	}
	testkit.Must(t, json.Unmarshal(body, &grant))
	return grant.Token
}

// web keeps no connection open, which a test would count as a client or as a leaked goroutine.
var web = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testkit.MaxWait}

func get(url string) ([]byte, error) {
	res, err := web.Get(url)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", url, res.Status, body)
	}
	return body, err
}
