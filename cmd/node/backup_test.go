package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/alecthomas/kong"

	"rollcall/cmd/serve"
)

// parsed parses a command line.
func parsed(t *testing.T, args ...string) (*commands, error) {
	t.Helper()
	var c commands
	k, err := kong.New(&c)
	if err != nil {
		t.Fatal(err)
	}
	_, err = k.Parse(args)
	return &c, err
}

// alone starts a standalone node with an admin listener.
func alone(t *testing.T, data string) *serve.Main {
	t.Helper()
	c, err := parsed(t, "serve", "--listen=127.0.0.1:0", "--admin-listen=127.0.0.1:0", "--no-fsync", "--data="+data)
	if err != nil {
		t.Fatal(err)
	}
	m, err := serve.Start(t.Context(), &c.Serve, t.Output())
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// backedUp runs the backup command, which must succeed, and returns its messages.
func backedUp(t *testing.T, b Backup) string {
	t.Helper()
	var said bytes.Buffer
	if err := b.run(t.Context(), io.Discard, &said); err != nil {
		t.Fatalf("%v\n%s", err, &said)
	}
	return said.String()
}

// findings runs the check command, which must return the error want, and returns its findings.
func findings(t *testing.T, c Check, want error) (f Findings) {
	t.Helper()
	c.JSON = true
	var out, said bytes.Buffer
	if err := c.run(t.Context(), &out, &said); !errors.Is(err, want) {
		t.Fatalf("%v\n%s%s", err, &out, &said)
	}
	if err := json.Unmarshal(out.Bytes(), &f); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestBackupCheckRestore(t *testing.T) {
	dir := t.TempDir()
	m := alone(t, filepath.Join(dir, "store"))
	if _, err := run(t, &Publish{Access: Access{Server: []string{m.URL}, User: "alice"}, Availability: "Busy"}); err != nil {
		t.Fatal(err)
	}
	live, cold := filepath.Join(dir, "live"), filepath.Join(dir, "cold")
	if said := backedUp(t, Backup{Admin: []string{m.Admin}, Output: live}); !strings.Contains(said, "1 users, 0 policies") {
		t.Errorf("it said %q", said)
	}
	if err := (&Backup{Admin: []string{m.Admin}, Output: live}).run(t.Context(), io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), "name another") {
		t.Errorf("over a file that is there: %v", err)
	}
	f := findings(t, Check{Admin: []string{m.Admin}}, nil)
	if len(f.Stores) != 1 || f.Stores[0].Report.Users != 1 || f.Compare == nil || f.Compare.Alone != 4096 || f.Wrong {
		t.Errorf("findings %+v", f)
	}
	stopped(t, m)
	backedUp(t, Backup{Data: filepath.Join(dir, "store"), Output: cold})
	f = findings(t, Check{Data: filepath.Join(dir, "store")}, nil)
	if len(f.Stores) != 1 || f.Stores[0].Report.Users != 1 || f.Wrong {
		t.Errorf("findings %+v", f)
	}

	restored := filepath.Join(dir, "restored")
	var said bytes.Buffer
	if err := (&Restore{Data: restored, Files: []string{live, cold}}).run(t.Context(), io.Discard, &said); err != nil {
		t.Fatalf("%v\n%s", err, &said)
	}
	if !strings.Contains(said.String(), restored+": 1 users, 0 policies, verified") {
		t.Errorf("it said %q", &said)
	}
	m = alone(t, restored)
	defer stopped(t, m)
	w := watching(t, &Watch{Access: Access{Server: []string{m.URL}, User: "bob"}, Users: []string{"alice"}})
	w.until("alice Busy/Busy")
}

func TestBackupOfACluster(t *testing.T) {
	dir := t.TempDir()
	one := joined(t, dir, "n1", "--gossip-listen=127.0.0.1:0")
	two := joined(t, dir, "n2", "--join="+one.gossip)
	views := settled(t, one, two)
	published(t, one, two, strings.TrimSpace(tool(t, "token", "--server", one.url, "--user", "alice")))
	name := filepath.Join(dir, "backup")
	err := (&Backup{Admin: []string{one.admin}, All: true, Output: name}).run(t.Context(), io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "not in this backup: "+views[1].Self) {
		t.Errorf("--all with one of two: %v", err)
	}
	if left, _ := filepath.Glob(name + "*"); len(left) > 0 {
		t.Errorf("a refused backup left %q", left)
	}
	err = (&Backup{Admin: []string{one.admin, one.admin}, Output: name}).run(t.Context(), io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "are the same node") {
		t.Errorf("one node twice: %v", err)
	}
	said := backedUp(t, Backup{Admin: []string{one.admin, two.admin}, All: true, Output: name})
	if !strings.Contains(said, views[0].Self+": 1 users") || !strings.Contains(said, views[1].Self+": ") {
		t.Errorf("it said %q", said)
	}
	f := findings(t, Check{Admin: []string{one.admin, two.admin}}, nil)
	if len(f.Stores) != 2 || f.Compare.Compared != 4096 || f.Compare.Partly != 0 || f.Wrong {
		t.Errorf("findings %+v, %+v", f.Stores, f.Compare)
	}
	text := tool(t, "check", "--quick", "--admin", one.admin, "--admin", two.admin)
	if !strings.Contains(text, "4096 shards compared") || !strings.Contains(text, "nothing is wrong") {
		t.Errorf("check says\n%s", text)
	}
	one.end(t, syscall.SIGKILL)
	two.end(t, syscall.SIGKILL)

	tool(t, "restore", "--data", filepath.Join(dir, "n4"), "--cluster", "rollcall", name)
	four := joined(t, dir, "n4", "--gossip-listen=127.0.0.1:0")
	token := strings.TrimSpace(tool(t, "token", "--server", four.url, "--user", "alice"))
	status, body := request(t, http.MethodGet, four.url+"/v1/presence?user="+aliceID, token, "")
	if status != http.StatusOK || !strings.Contains(body, `"activity":"InACall"`) {
		t.Errorf("after the restore: %d %s", status, body)
	}
}

func TestBackupErrorsSuggestAFix(t *testing.T) {
	dir := t.TempDir()
	half := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/admin/v1/cluster" {
			_, _ = io.WriteString(w, `{"self":"n1","members":[]}`)
			return
		}
		_, _ = io.WriteString(w, "\x89RCB\r\n\x1a\n\x00\x00\x00\x01h")
	}))
	defer half.Close()
	empty := filepath.Join(dir, "empty")
	if err := os.Mkdir(empty, 0o700); err != nil {
		t.Fatal(err)
	}
	notes := filepath.Join(dir, "notes")
	if err := os.WriteFile(notes, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	out := filepath.Join(dir, "out")
	for name, tt := range map[string]struct {
		args []string
		says string
	}{
		"no node":               {[]string{"backup", "--admin=http://127.0.0.1:1", "-o", out}, "give the address of its --admin-listen"},
		"no URL":                {[]string{"backup", "--admin=n1", "-o", out}, "--admin must be a URL"},
		"half an answer":        {[]string{"backup", "--admin=" + half.URL, "-o", out}, "sent an incomplete part"},
		"no directory":          {[]string{"backup", "--data=" + dir + "/none", "-o", out}, "name another directory"},
		"an empty directory":    {[]string{"backup", "--data=" + empty, "-o", out}, "it is empty"},
		"all of a directory":    {[]string{"backup", "--data=" + empty, "--all", "-o", out}, "--all is for running nodes"},
		"no cluster":            {[]string{"backup", "--data=" + empty, "--cluster=A B", "-o", out}, "--cluster"},
		"no such place":         {[]string{"backup", "--data=" + empty, "-o", dir + "/none/out"}, "no such file"},
		"check of no node":      {[]string{"check", "--admin=http://127.0.0.1:1"}, "give the address of its --admin-listen"},
		"check of nothing":      {[]string{"check", "--data=" + empty}, "it is empty"},
		"restore of no backup":  {[]string{"restore", "--data=" + out, notes}, "not a Rollcall backup"},
		"restore of no file":    {[]string{"restore", "--data=" + out, dir + "/none"}, "no such file"},
		"serve with too many":   {[]string{"serve", "--listen=127.0.0.1:0", "--admin-listen=", "--data=" + out, "--min-copies=4"}, "a number from 1 to 3"},
		"serve with no such":    {[]string{"serve", "--ack=some"}, `"1","2","all"`},
		"restore into a store":  {[]string{"restore", "--data=" + dir, notes}, "not a Rollcall backup"},
		"backup without a name": {[]string{"backup"}, "--output"},
	} {
		t.Run(name, func(t *testing.T) {
			text, err := node(t, tt.args...).CombinedOutput()
			if err == nil || !strings.Contains(string(text), tt.says) {
				t.Errorf("%v: %s, want %q", err, text, tt.says)
			}
			if left, _ := filepath.Glob(out + "*"); len(left) > 0 {
				t.Errorf("it left %q", left)
			}
		})
	}
}

func TestBackupAndRestoreCountPeopleAndKeys(t *testing.T) {
	dir := t.TempDir()
	store, early, late := filepath.Join(dir, "store"), filepath.Join(dir, "early"), filepath.Join(dir, "late")
	m := alone(t, store)
	operator := func(method, path, body string) {
		t.Helper()
		if status, answer := request(t, method, m.Admin+"/admin/v1/"+path, "", body); status != http.StatusOK {
			t.Fatalf("%s: %s", path, answer)
		}
	}
	operator("POST", "directory/import", "Name,Email,Team\nAda,ada@example.com,Sales\nBo,bo@example.com,Sales\n")
	operator("POST", "keys?name=one&scope=read", "")
	operator("POST", "keys?name=two&scope=read", "")
	if said := backedUp(t, Backup{Admin: []string{m.Admin}, Output: early}); !strings.Contains(said, "policies, 2 people in the directory, 2 API keys, ") {
		t.Errorf("of a running node it said %q", said)
	}
	operator("POST", "directory/import?removeMissing=1", "Name,Email,Team\nAda,ada@example.com,Sales\n")
	operator("DELETE", "keys?key=two", "")
	stopped(t, m)
	const left = "policies, 1 person in the directory, 1 API key, "
	if said := backedUp(t, Backup{Data: store, Output: late}); !strings.Contains(said, left) {
		t.Errorf("of a data directory it said %q", said)
	}
	var out, said bytes.Buffer
	err := (&Restore{Data: filepath.Join(dir, "restored"), Files: []string{late, early}, JSON: true}).run(t.Context(), &out, &said)
	if err != nil || !strings.Contains(said.String(), left) || !strings.Contains(out.String(), `"people":1,"keys":1`) {
		t.Errorf("the restore: %v\n%s%s", err, &said, &out)
	}
}
