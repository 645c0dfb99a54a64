// Package monitoring_test holds the dashboard, the alert rules and README.md against a running cluster.
package monitoring_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"rollcall/client"
	"rollcall/cluster/devca"
	"rollcall/cmd/serve"
	"rollcall/internal/testkit"
)

// TestCluster starts three nodes with mutual TLS. Later steps count what earlier ones have done.
func TestCluster(t *testing.T) {
	spans := startCollector(t)
	nodes, warnings := startOnTime(t, spans.url)
	t.Run("a healthy start warns of nothing", func(t *testing.T) {
		if len(warnings) > 0 {
			t.Error(warnings)
		}
	})
	t.Run("a publish is traced across nodes", func(t *testing.T) { traced(t, nodes, spans) })
	t.Run("requests and sockets are counted", func(t *testing.T) { counted(t, nodes[1]) })

	nodes[2].stop()
	text := awaitMetric(t, nodes[1], `rollcall_gossip_gone_total\{`)
	t.Run("queries name what a node has", func(t *testing.T) { queriesMatch(t, parseMetrics(text)) })
	t.Run("the docs list every metric", func(t *testing.T) { documented(t, parseMetrics(text)) })
	t.Run("promtool accepts the metrics", func(t *testing.T) { promtool(t, text, "check", "metrics") })
}

func startCluster(t *testing.T, dir, collector string) (nodes []*node) {
	t.Helper()
	secrets := devca.Request{
		Dir: filepath.Join(dir, "secrets"), Cluster: "test", Now: time.Now(), Valid: 1000 * time.Hour,
		Nodes: []devca.Node{{Name: "a"}, {Name: "b"}, {Name: "c"}},
	}
	testkit.Must(t, devca.Write(secrets))
	var seeds []string
	for _, n := range secrets.Nodes {
		m := startNode(t, &serve.Flags{
			Listen: "127.0.0.1:0", AdminListen: "127.0.0.1:0", Data: filepath.Join(dir, n.Name), Log: "json", Dev: true,
			MaxSockets: 100, PerAddress: 100, Handshakes: 100, Ack: "2", MinCopies: 1,
			TraceFlags: serve.TraceFlags{OTLPEndpoint: collector, TraceRatio: 1},
			ClusterFlags: serve.ClusterFlags{
				Cluster: "test", Roles: []string{"gateway", "presence"}, GossipListen: "127.0.0.1:0", Join: seeds,
				Secrets: filepath.Join(secrets.Dir, n.Name),
			},
		})
		nodes, seeds = append(nodes, m), append(seeds, m.Gossip)
	}
	for _, m := range nodes {
		awaitMetric(t, m, `rollcall_copies_durability 3`)
		awaitMetric(t, m, `rollcall_ready 1`)
	}
	return nodes
}

// lateness matches warnings that are true of a machine too busy to run three nodes in time.
var lateness = regexp.MustCompile(`does not answer|acknowledges nothing|in time|by TCP only`)

// startOnTime starts a cluster and returns the warnings of its start. If a node was late, the warnings
// may be due to the machine, so it starts another cluster. The last attempt counts whatever happens.
func startOnTime(t *testing.T, collector string) (nodes []*node, warnings []string) {
	t.Helper()
	const attempts = 5
	for attempt := 1; ; attempt++ {
		dir := t.TempDir()
		nodes = startCluster(t, dir, collector)
		warnings, late := warningsIn(t, dir)
		if !late || attempt == attempts {
			return nodes, warnings
		}
		t.Logf("a node was late in attempt %d of %d: %s", attempt, attempts, warnings)
		for _, n := range nodes {
			n.stop()
		}
	}
}

// warningsIn returns the unexpected lines of the nodes' logs, and whether one says that a node was late.
func warningsIn(t *testing.T, dir string) (warnings []string, late bool) {
	t.Helper()
	for line := range strings.Lines(read(t, dir+"/a.log") + read(t, dir+"/b.log") + read(t, dir+"/c.log")) {
		var entry struct{ Level, Msg string }
		testkit.Must(t, json.Unmarshal([]byte(line), &entry))
		late = late || lateness.MatchString(entry.Msg)
		if entry.Level != "INFO" || entry.Msg == "request" {
			warnings = append(warnings, line)
		}
	}
	return warnings, late
}

func counted(t *testing.T, m *node) {
	for path, route := range map[string]string{
		"/v1/presence?user=private":    "GET /v1/presence",
		"/beta/users/private/presence": "/v1.0/users/{id}/presence",
		"/v1.0/private":                "/v1.0/",
	} {
		call(t, "GET", m.URL+path, "", "Authorization", "Bearer no.such.token")
		text := awaitMetric(t, m, regexp.QuoteMeta(fmt.Sprintf(`rollcall_http_request_duration_seconds_count{route=%q} 1`, route)))
		if strings.Contains(text, "private") {
			t.Errorf("a part of %s is in the metrics", path)
		}
	}
	testkit.Must(t, dial(t, m, "carol").SignOut(t.Context()))
	awaitMetric(t, m, `rollcall_sockets_closed_total\{code="1000"\} [1-9]`)
	awaitMetric(t, m, `rollcall_publish_delivery_seconds_count [1-9]`)
	awaitMetric(t, m, `rollcall_store_disk_free_bytes [1-9]`)
}

func dial(t *testing.T, m *node, user string) *client.Client {
	t.Helper()
	c, err := client.Dial(t.Context(), client.Config{Server: m.URL, Token: client.StaticToken(token(t, m, user))})
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, c.Close()) })
	return c
}

func token(t *testing.T, m *node, user string) string {
	t.Helper()
	var grant struct {
		Token string `json:"access_token"`
	}
	testkit.Must(t, json.Unmarshal([]byte(call(t, "GET", m.URL+"/dev/token?user="+user, "")), &grant))
	return grant.Token
}

// awaitMetric returns all of /metrics once a line begins with the pattern.
func awaitMetric(t *testing.T, m *node, pattern string) (text string) {
	t.Helper()
	line := regexp.MustCompile("(?m)^" + pattern)
	if !within(2*time.Minute, func() bool {
		text = call(t, "GET", m.Admin+"/metrics", "")
		return line.MatchString(text)
	}) {
		t.Fatalf("no %s in\n%s", pattern, text)
	}
	return text
}

func within(d time.Duration, ok func() bool) bool {
	for deadline := time.Now().Add(d); !ok(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

func call(t *testing.T, method, url, body string, header ...string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	testkit.Must(t, err)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	res, err := http.DefaultClient.Do(r)
	testkit.Must(t, err)
	defer func() { testkit.Must(t, res.Body.Close()) }()
	text, err := io.ReadAll(res.Body)
	testkit.Must(t, err)
	return string(text)
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	testkit.Must(t, err)
	return string(b)
}
