package main

import (
	"encoding/binary"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"rollcall/gateway/auth/devissuer"
	"rollcall/internal/testkit"
	"rollcall/persistence"
	"rollcall/presence"
)

// administered fills a data directory with more policies than fit into one message. The home tenant's policy is
// private.
func administered(t *testing.T, dir string, others int) {
	t.Helper()
	s, err := persistence.Open(persistence.Config{
		Dir: dir, Log: slog.New(slog.DiscardHandler), Now: time.Now, NoSync: true, Ballast: -1,
		Fatal: func(err error) { t.Error("the store failed:", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	numbered := func(n int) (id presence.TenantID) {
		binary.BigEndian.PutUint32(id[:], uint32(n)+1)
		return id
	}
	stored := make(chan error, others+1)
	for i := range others + 1 {
		p := presence.DefaultPolicy(numbered(i))
		if i == others {
			p.Tenant = devissuer.HomeTenant
		}
		p.Version, p.Privacy, p.Federation = 1<<40, true, presence.BlockList
		for j := range presence.MaxFederation {
			p.List = append(p.List, numbered(1_000_000+j))
		}
		s.CommitPolicy(p, func(err error) { stored <- err })
	}
	for range others + 1 {
		if err := <-stored; err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// Empty nodes join a node with many large policies. From their first response they reveal nothing that the policies
// hide, and they become ready only when they have them all.
func TestJoiningNodeRevealsNothingThatPoliciesHide(t *testing.T) {
	t.Parallel() // most of it is waiting
	dir := t.TempDir()
	administered(t, filepath.Join(dir, "n1"), testkit.Size(250, 10))
	one := joined(t, dir, "n1", "--gossip-listen=127.0.0.1:0")
	occupied(t, one.url)
	users := make([]string, others)
	for i := range users {
		users[i] = `"` + devissuer.HomeTenant.String() + "/" + stranger(i) + `"`
	}
	everybody := `{"users":[` + strings.Join(users, ",") + `]}`
	visitor, colleague := tokenOf(t, one, "dave"), tokenOf(t, one, "bob")
	two := joined(t, dir, "n2", "--join="+one.gossip)
	three := joined(t, dir, "n3", "--join="+one.gossip)
	answers := 0
	within(t, two, func() string {
		waiting := ""
		for _, m := range []*member{two, three} {
			ready, why := request(t, http.MethodGet, m.url+"/readyz", "", "")
			if ready != http.StatusOK {
				waiting = why
			}
			status, body := request(t, http.MethodPost, m.url+"/v1/presence", visitor, everybody)
			if strings.Contains(body, `"InACall"`) {
				t.Fatalf("a visitor is shown %s", body)
			}
			if status == http.StatusOK {
				answers++
			}
		}
		return waiting
	})
	settled(t, one, two, three)
	if status, body := request(t, http.MethodPost, two.url+"/v1/presence", visitor, everybody); answers == 0 ||
		status != http.StatusOK || strings.Count(body, `"PresenceUnknown"`) < others {
		t.Errorf("when all is known a visitor is answered %d %s", status, body)
	}
	if _, body := request(t, http.MethodPost, three.url+"/v1/presence", colleague, everybody); strings.Count(body, `"InACall"`) != others {
		t.Errorf("a colleague is shown %s", body)
	}
	for _, m := range []*member{three, two, one} {
		m.end(t, syscall.SIGTERM)
	}
}

func tokenOf(t *testing.T, m *member, login string) string {
	t.Helper()
	return strings.TrimSpace(tool(t, "token", "--server", m.url, "--user", login))
}
