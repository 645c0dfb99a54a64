package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

func TestVersionIsPrinted(t *testing.T) {
	if out, err := node(t, "--version").Output(); err != nil || !strings.HasPrefix(string(out), "rollcall ") {
		t.Errorf("%q, %v", out, err)
	}
}

// Standard output and standard error hold only JSON, even when the collector refuses spans and a second start fails.
func TestJSONLogHasNoPlainLine(t *testing.T) {
	collector := httptest.NewServer(http.NotFoundHandler())
	defer collector.Close()
	args := []string{
		"--listen=127.0.0.1:0", "--admin-listen=", "--data", filepath.Join(t.TempDir(), "store"), "--no-fsync",
		"--log=json", "--log-level=debug", "--otlp-endpoint", collector.URL,
	}
	m := &member{process: node(t, args...), log: &journal{}}
	m.process.Stdout, m.process.Stderr = m.log, m.log
	m.process.Env = append(m.process.Env, "OTEL_BSP_SCHEDULE_DELAY=50")
	if err := m.process.Start(); err != nil {
		t.Fatal(err)
	}
	defer m.end(t, syscall.SIGKILL)
	await := func(pattern string) (found []string) {
		within(t, m, func() string {
			if found = regexp.MustCompile(pattern).FindStringSubmatch(m.log.String()); found == nil {
				return "no line with " + pattern
			}
			return ""
		})
		return found
	}
	url := await(`the node has started.*"url":"([^"]+)"`)[1]
	token, err := (&Token{Server: url, User: "alice"}).fetch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Log(request(t, "POST", url+"/v1.0/me/presence/clearUserPreferredPresence", token, "{}", "Content-Type", "application/json"))
	await("spans were not exported")

	second := node(t, args...)
	out, _ := second.CombinedOutput()
	if second.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), "another process") {
		t.Errorf("a second node on the directory: %v, %s", second.ProcessState, out)
	}
	m.end(t, syscall.SIGTERM)
	for line := range strings.Lines(m.log.String() + string(out)) {
		if !json.Valid([]byte(line)) {
			t.Errorf("a plain line: %q", line)
		}
	}
}
