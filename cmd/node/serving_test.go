package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"rollcall/cluster/topology"
	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

// servingCluster starts members whose seed is the first of them. A name that begins with g is a pure gateway's.
func servingCluster(t *testing.T, dir string, names ...string) (all []*member) {
	t.Helper()
	for _, name := range names {
		args := []string{"--name=" + name, "--gossip-listen=127.0.0.1:0"}
		if len(all) > 0 {
			args = append(args, "--join="+all[0].Gossip)
		}
		if strings.HasPrefix(name, "g") {
			args = append(args, "--roles=gateway")
		}
		all = append(all, joined(t, dir, name, args...))
		nodetest.AwaitReady(t, all[len(all)-1].URL)
	}
	tool(t, "health", "--wait=1m", "--admin", all[0].Admin)
	return all
}

// awaitRefusal waits until the node says why it is not ready, and checks that it turns a token away.
func (m *member) awaitRefusal(t *testing.T, token, reason string) {
	t.Helper()
	testkit.AwaitText(t, func() string {
		_, body := request(t, http.MethodGet, m.Admin+"/readyz", "", "")
		return body
	}, reason)
	wantParts(t, wantStatus(t, http.StatusServiceUnavailable, m.URL+"/v1/me", token, ""), "going_away")
}

// stream opens an event stream, and returns a function that reads it until the node ends it.
func (m *member) stream(t *testing.T, token string) (rest func() string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.MaxWait)
	t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, m.URL+"/v1/events?endpoint=e", http.NoBody)
	testkit.Must(t, err)
	req.Header.Set("Authorization", "Bearer "+token)
	res, err := http.DefaultClient.Do(req) //nolint:bodyclose // the function closes it
	testkit.Must(t, err)
	return func() string {
		defer func() { _ = res.Body.Close() }()
		text, err := io.ReadAll(res.Body)
		testkit.Must(t, err)
		return string(text)
	}
}

func TestLastSurvivorServesOnlyAfterTheCommandThatItNames(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	all := servingCluster(t, dir, "n1", "n2", "n3", "g")
	last, gateway, token := all[2], all[3], nodetest.Token(t, all[2].URL, "alice")
	streams := []func() string{last.stream(t, token), gateway.stream(t, nodetest.Token(t, gateway.URL, "bob"))}
	all[0].Kill()
	all[1].Kill()
	const command = "rollcall forget n1 n2"
	for i, m := range []*member{last, gateway} {
		m.awaitRefusal(t, token, command)
		wantParts(t, streams[i](), "going_away")
		testkit.AwaitText(t, m.Log.String, command)
	}

	last.Kill()
	gateway.awaitRefusal(t, token, "reaches no member that stores users")
	gateway.Kill()
	last = joined(t, dir, "n3", "--name=n3", "--gossip-listen=127.0.0.1:0", "--join="+all[0].Gossip)
	last.awaitRefusal(t, token, command)
	tool(t, append(strings.Fields(command)[1:], "--admin", last.Admin)...)
	nodetest.AwaitReady(t, last.URL)
	wantStatus(t, http.StatusOK, last.URL+"/v1/me", token, "")
}

func TestOfTwoOnlyTheSurvivorServesAlone(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	all := servingCluster(t, dir, "n1", "n2")
	token := nodetest.Token(t, all[0].URL, "alice")
	all[0].Kill()
	testkit.AwaitText(t, func() string {
		wantStatus(t, http.StatusOK, all[1].URL+"/readyz", "", "")
		roster, _ := os.ReadFile(filepath.Join(dir, "n2", "roster")) // a failure shows as a missing text
		return string(roster)
	}, `"outlived":true`)
	all[1].Kill()

	first := joined(t, dir, "n1", "--name=n1", "--gossip-listen=127.0.0.1:0")
	first.awaitRefusal(t, token, "rollcall forget n2")
	first.Kill()
	nodetest.AwaitReady(t, joined(t, dir, "n2", "--name=n2", "--gossip-listen=127.0.0.1:0", "--join="+all[0].Gossip).URL)
}

func TestNodeThatResumesAloneAdmitsNobody(t *testing.T) {
	t.Parallel()
	all := servingCluster(t, t.TempDir(), "n1", "n2", "n3")
	hung, token := all[2], nodetest.Token(t, all[2].URL, "alice")
	testkit.Must(t, hung.Signal(syscall.SIGSTOP))
	for _, m := range all[:2] {
		testkit.Must(t, m.Signal(syscall.SIGSTOP))
	}
	time.Sleep(3 * time.Second) // a pause in which the others could have revoked the token
	testkit.Must(t, hung.Signal(syscall.SIGCONT))
	wantStatus(t, http.StatusServiceUnavailable, hung.URL+"/v1/me", token, "")
	hung.awaitRefusal(t, token, "rollcall forget n1 n2")

	for _, m := range all[:2] {
		testkit.Must(t, m.Signal(syscall.SIGCONT))
	}
	nodetest.AwaitReady(t, hung.URL)
}

func TestNodeOfTwoThatWasPausedIsNoSurvivor(t *testing.T) {
	t.Parallel()
	all := servingCluster(t, t.TempDir(), "n1", "n2", "g")
	token := nodetest.Token(t, all[0].URL, "alice")
	testkit.Must(t, all[0].Signal(syscall.SIGSTOP))
	time.Sleep(4 * time.Second) // a pause in which the other could have revoked the token
	all[1].Kill()
	testkit.Must(t, all[0].Signal(syscall.SIGCONT))
	all[0].awaitRefusal(t, token, "rollcall forget n2")
	all[2].awaitRefusal(t, token, "rollcall forget n2")
}

func TestEmptyNodesJoinAMemberThatHasRestartedAloneOnlyIfNoOtherDiskIsLeft(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	all := servingCluster(t, dir, "n1", "n2", "n3")
	token := nodetest.Token(t, all[0].URL, "alice")
	for _, m := range all {
		m.Kill()
	}
	old := joined(t, dir, "n1", "--name=n1", "--gossip-listen=127.0.0.1:0")
	empty := func(name string) *member {
		return joined(t, dir, name+"-new", "--name="+name, "--join="+old.Gossip, "--gossip-listen=127.0.0.1:0")
	}
	second := empty("n2")
	second.awaitRefusal(t, token, "may lack data")
	old.awaitRefusal(t, token, "rollcall forget n2 n3")
	for _, m := range []*member{empty("n3"), second, old} {
		nodetest.AwaitReady(t, m.URL)
	}
}

func TestNewcomersDoNotServeWithoutTheMemberThatHasTheUsers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	all := servingCluster(t, dir, "n1", "n2", "n3")
	token := nodetest.Token(t, all[0].URL, "alice")
	for _, m := range all {
		testkit.Must(t, m.Signal(syscall.SIGSTOP)) // so that none outlives another
	}
	for _, m := range all {
		m.Kill()
	}
	restart := func(name string, args ...string) *member {
		return joined(t, dir, name, append(args, "--name="+name, "--gossip-listen=127.0.0.1:0")...)
	}
	identities := []string{filepath.Join(dir, "n2"), filepath.Join(dir, "n3")}
	for _, data := range identities { // as if they had been stopped while they were fetching
		record, err := topology.ReadLineage(data)
		testkit.Must(t, err)
		record.LacksUsers = true
		testkit.Must(t, record.Write(data))
	}
	second := restart("n2")
	third := restart("n3", "--join="+second.Gossip)
	for _, m := range []*member{second, third} {
		m.awaitRefusal(t, token, "have not fetched all users yet: this node does not reach n1,")
	}

	first := restart("n1", "--join="+second.Gossip)
	testkit.Must(t, testkit.Poll(testkit.MaxWait, func() error {
		for _, data := range identities {
			if record, err := topology.ReadLineage(data); err != nil || record.LacksUsers {
				return fmt.Errorf("%s has %+v, %w", data, record, err)
			}
		}
		return nil
	}))
	first.Kill()
	testkit.AwaitText(t, func() string { return tool(t, "members", "--admin", second.Admin) }, "dead")
	nodetest.AwaitReady(t, second.URL)
}
