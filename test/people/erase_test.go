package people_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"rollcall/client"
	"rollcall/directory"
	product "rollcall/node"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// Every text that the erased person stores begins with "zqx". The users whom the person blocks, likes and watches are
// found by their ids.
var (
	// The words are spelled out, because the first three letters also occur in random tokens.
	plantedText = regexp.MustCompile(`(?i)zqx(app|calendar|call|device|group|key|leave|link|login|mail|name|note|photo|place|plan|` +
		`problem|reply|scim|selfie|state|title)[a-z]*|Pacific/Chatham|Indian/Mahe|555/0199|` + guid(777)[:35] + `[789]`)
	plantedTexts = strings.Fields(`zqxnote zqxplace zqxreply zqxdevice zqxapp zqxcall zqxcalendar zqxplanid zqxplannote zqxkey zqxlink
		zqxproblem zqxname zqxmail zqxtitle zqxphoto zqxselfie zqxscim zqxstate Indian/Mahe 555/0199 Pacific/Chatham ` + guid(777) + " " + guid(778) + " " + guid(779))
)

func plantedIn(text string) []string {
	found := plantedText.FindAllString(text, -1)
	slices.Sort(found)
	return slices.Compact(found)
}

// erasureCluster is three nodes that keep their directories across restarts and share one log.
type erasureCluster struct {
	t     *testing.T
	nodes [3]*node
	dirs  [3]string
	log   *os.File
}

func (c *erasureCluster) start(i int) {
	c.nodes[i] = start(c.t, func(cfg *product.Config) {
		cfg.Cluster = &product.ClusterConfig{Name: "erasure", Gossip: "127.0.0.1:0", Peer: "127.0.0.1:0"}
		if i > 0 {
			m, _ := c.nodes[0].Membership()
			cfg.Cluster.Join = []string{m.Gossip}
		}
		cfg.Store.Dir, cfg.Log = c.dirs[i], slog.New(slog.NewTextHandler(c.log, nil))
		plainReceivers(c.t)(cfg)
	})
}

// agree waits until the nodes have the same users, feeds and directories.
func (c *erasureCluster) agree(nodes ...*node) {
	c.t.Helper()
	testkit.Eventually(c.t, "the nodes agree", func() bool {
		var all []string
		for _, n := range nodes {
			digests := n.get(n.admin+"/admin/v1/digests", "")
			if !strings.Contains(digests, `"settled":true`) || len(n.Front.Actors.Table().Members) != len(nodes) {
				return false
			}
			all = append(all, field(digests, "root")+field(digests, "directories"))
		}
		return len(slices.Compact(all)) == 1
	})
}

// files returns the planted texts in a node's data directory. The store compresses nothing, but may hold a
// GUID as 16 bytes.
func (c *erasureCluster) files(i int) (found []string) {
	testkit.Must(c.t, filepath.WalkDir(c.dirs[i], func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) == ".vlog" && isSparse(path) {
			return nil
		}
		content, _ := os.ReadFile(path) // the node may have replaced the file
		text := string(content[:len(content)-zeroTail(content)])
		for _, planted := range plantedTexts {
			if id, err := presence.ParseTenant(planted); strings.Contains(text, planted) || err == nil && strings.Contains(text, string(id[:])) {
				found = append(found, planted)
			}
		}
		return nil
	}))
	slices.Sort(found)
	return slices.Compact(found)
}

// zeroTail returns the size of the pages of zeros at the end of content. Most of a write-ahead log is such a tail.
func zeroTail(content []byte) (n int) {
	page := make([]byte, 4096)
	for bytes.HasSuffix(content[:len(content)-n], page) {
		n += len(page)
	}
	return n
}

// isSparse reports whether a value log has nothing after its header. Badger creates the file at its full size.
func isSparse(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	start := make([]byte, 64)
	_, err = io.ReadFull(f, start)
	return err == nil && slices.Max(start[20:]) == 0
}

var erasureAdmin = appToken("Presence.ReadWrite.All", "Presence.Changes.Read.All", "Presence.Policy.ReadWrite.All", "Presence.Read.All",
	"Presence.Connectors.ReadWrite.All")

// plant stores a text in every field that belongs to user(1).
func (n *node) plant() {
	me, at := token(1), func(d time.Duration) string { return time.Now().Add(d).UTC().Format(time.RFC3339) }
	n.apply(home, directory.Change{
		People: []directory.Person{{
			User: user(1), DisplayName: "zqxname", Mail: "zqxmail@example.com", Title: "zqxtitle", Source: directory.SCIM, Extra: `{"nickName":"zqxscim"}`,
		}},
		Photos:  []directory.Photo{{User: user(1), Data: []byte(png + "zqxphoto")}},
		Profile: &directory.ProfileChange{User: user(1), Photo: new([]byte(png + "zqxselfie"))},
	})
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		_, _ = io.WriteString(w, r.URL.Query().Get("validationToken"))
	}))
	n.t.Cleanup(receiver.Close)
	entries := fmt.Sprintf(`"entries":[{"kind":"outOfOffice","start":%q,"end":%q,"message":"zqxreply"}]}`, at(-time.Hour), at(time.Hour))
	for _, r := range [][3]string{
		{"POST", "/v1/publish", `{"source":"app","key":"zqxapp","availability":"Available","activity":"Available","duration":"PT1H"}`},
		{"POST", "/v1/publish", `{"source":"note","note":"zqxnote","data":"zqxdata"}`},
		{"POST", "/v1/publish", `{"source":"location","key":"manual","locationType":"office","placeId":"zqxplace"}`},
		{"POST", "/v1/publish", `{"source":"calendar",` + entries},
		{"POST", "/v1/publish", `{"source":"calendar","key":"zqxcalendar",` + entries},
		{"POST", "/v1/publish", `{"source":"call","key":"zqxcall","parties":2,"duration":"PT1H"}`},
		{"POST", "/v1/publish", `{"source":"leave","key":"zqxleave","end":"P2D","note":"zqxleavenote"}`},
		{"PUT", "/v1/me/plans/zqxplanid", fmt.Sprintf(`{"start":%q,"end":%q,"availability":"Busy","note":"zqxplannote"}`, at(time.Hour), at(2*time.Hour))},
		{"PUT", "/v1/me/working-hours", `{"timeZone":"Pacific/Chatham","periods":[{"days":["monday"],"start":"09:00","end":"17:00"}]}`},
		{"PUT", "/v1/me/blocks/" + mri(777), ""},
		{"PUT", "/v1/me/favourites/" + mri(778), ""},
		{"PUT", "/v1/me/profile", `{"phone":"555/0199","timeZone":"Indian/Mahe"}`},
		{"POST", "/v1/me/keys", `{"name":"zqxkey"}`},
		{"POST", "/v1/me/calendar-links", `{"url":"https://zqxlink.example/a.ics"}`},
		{"POST", "/v1.0/subscriptions", fmt.Sprintf(`{"changeType":"updated","resource":"communications/presences/%s","notificationUrl":%q,`+
			`"clientState":"zqxstate","expirationDateTime":%q}`, guid(2), receiver.URL, at(30*time.Minute))},
	} {
		n.has(n.sendInTurn(r[0], r[1], me, r[2]), "^20")
	}
	answer, _ := n.send("PUT", "/v1/connectors/calendars", erasureAdmin,
		`{"process":"p","subject":"calendar","problemsTag":"t","problems":[{"user":"`+mri(1)+`","text":"zqxproblem","since":"`+at(0)+`"}]}`)
	n.has(answer, "^200")
}

// sendInTurn repeats a request until the rate limit lets it pass.
func (n *node) sendInTurn(method, path, token, body string) (answer string) {
	testkit.Eventually(n.t, "the rate limit lets the request pass", func() bool {
		answer, _ = n.send(method, path, token, body)
		return !strings.HasPrefix(answer, "429")
	})
	return answer
}

// connectDevice leaves a session and a watch list of a device that has lost its connection.
func (n *node) connectDevice() {
	ctx := n.t.Context()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(n.url, "http://"))
	testkit.Must(n.t, err)
	oneConnection := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	device, err := client.Dial(ctx, client.Config{
		Server: n.url, Token: client.StaticToken(token(1)), Endpoint: "zqxdevice", Device: presence.Desktop, HTTP: &http.Client{Transport: oneConnection},
	})
	testkit.Must(n.t, err)
	defer func() { _ = device.Close() }() // the connection is gone by then
	testkit.Must(n.t, device.Watch(ctx, mri(779)))
	_, err = device.Publish(ctx, client.Device{Availability: presence.Busy})
	testkit.Must(n.t, err)
	testkit.Must(n.t, conn.Close())
	n.eventually(n.admin+"/admin/v1/connections", "", `"total":0`)
}

// served returns all that a node's routes say about user(1).
func (n *node) served() string {
	var all strings.Builder
	for _, path := range strings.Fields(`/v1/me /v1/me/profile /v1/me/blocks /v1/me/favourites /v1/me/settings /v1/me/keys /v1/me/calendar-links /v1/me/connectors
		/v1/me/leave /v1/me/plans /v1/me/working-hours /v1/people /v1/explain /v1.0/subscriptions /v1.0/me/presence /v1/people/` + mri(1) + `/photo /v1/presence?user=` + mri(1)) {
		all.WriteString(path + " " + n.get(path, token(1)) + "\n")
	}
	for _, path := range []string{"/v1/changes?after=start", "/v1/calendar-links", "/v1/explain?user=" + mri(1)} {
		all.WriteString(path + " " + n.get(path, erasureAdmin) + "\n")
	}
	who := "?tenant=" + home.String() + "&user=" + mri(1)
	for _, path := range []string{
		"backups/part", "connections", "explain" + who, "devices" + who, "delivery" + who,
		"keys?personal=true&tenant=" + home.String(), "connectors?tenant=" + home.String(), "directory/export?tenant=" + home.String(),
	} {
		answer := n.get(n.admin+"/admin/v1/"+path, "")
		if path == "backups/part" {
			n.has(answer[:3], "200")
		}
		all.WriteString(path + " " + strings.ReplaceAll(answer, "\n", " ") + "\n")
	}
	return all.String()
}

// forgets waits until no route of the node has a planted text.
func (n *node) forgets() {
	n.t.Helper()
	testkit.Await(n.t, func() error {
		var left []string
		for line := range strings.Lines(n.served()) {
			if found := plantedIn(line); len(found) > 0 {
				left = append(left, fmt.Sprintf("%.40q has %v", line, found))
			}
		}
		if len(left) > 0 {
			return errors.New(strings.Join(left, "\n"))
		}
		return nil
	})
}

func TestErasedTextIsNowhere(t *testing.T) {
	testkit.Slow(t)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, log.Close()) })
	c := &erasureCluster{t: t, log: log, dirs: [3]string{t.TempDir(), t.TempDir(), t.TempDir()}}
	for i := range c.nodes {
		c.start(i)
	}
	c.agree(c.nodes[:]...)
	one := c.nodes[0]
	one.plant()
	one.connectDevice()
	one.has(one.post("/v1/publish", token(2), `{"source":"note","note":"a colleague"}`), "^200")
	before := strings.Split(field(one.get("/v1/changes?after=start", erasureAdmin), "token"), ",")[1]
	for i, n := range c.nodes {
		testkit.Eventually(t, "a node serves and stores every text", func() bool {
			served := n.served()
			onDisk := len(plantedTexts) - 1 // a connector's problems are kept in memory only
			return len(c.files(i)) == onDisk && !slices.ContainsFunc(plantedTexts, func(s string) bool { return !strings.Contains(served, s) })
		})
	}

	testkit.Must(t, c.nodes[2].Close())
	c.agree(c.nodes[:2]...)
	one.has(one.post(one.admin+"/admin/v1/erase?tenant="+home.String()+"&user="+mri(1), "", ""), `^200 .*"found":true`)
	one.forgets()
	c.nodes[1].forgets()
	c.start(2)
	c.agree(c.nodes[:]...)
	c.nodes[2].forgets()

	one.has(one.post(one.admin+"/admin/v1/purge", "", ""), `^200 {"purged":\["[^"]+","[^"]+","[^"]+"\],"missing":\[\]}`)
	for i, n := range c.nodes {
		if found := c.files(i); len(found) > 0 {
			t.Errorf("the files of node %d have %v", i+1, found)
		}
		n.forgets()
		n.has(n.get("/v1/changes?after="+before, erasureAdmin), `(?s)^200 .*a colleague.*`+mri(1)+`[^\n]*"Offline"`)
		n.has(n.get("/v1/presence?user="+mri(2), token(2)), "a colleague")
	}
	c.agree(c.nodes[:]...)

	one.has(one.get(one.admin+"/admin/v1/devices?tenant="+nameTenant.String()+"&user=zqxlogin", ""), "^200")
	logged, err := os.ReadFile(log.Name())
	testkit.Must(t, err)
	if found := plantedIn(string(logged)); len(found) > 0 || !strings.Contains(string(logged), "audit: devices") {
		t.Errorf("the log has %v, or lacks the audit line", found)
	}
}
