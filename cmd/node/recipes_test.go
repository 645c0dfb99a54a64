package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"rollcall/internal/testkit"
)

// recipeBlocks returns the shell blocks of the section "Recipes", with the example hosts replaced by the test's servers.
func recipeBlocks(t *testing.T, nodeURL, lampURL string) []string {
	t.Helper()
	page, err := os.ReadFile("../../docs/connectors.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Recipes\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var blocks []string
	for _, match := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1) {
		block := strings.NewReplacer("https://presence.example.com", nodeURL, "http://lamp.example.com", lampURL).Replace(match[1])
		if strings.Count(block, "://") != strings.Count(block, "://127.0.0.1:") {
			t.Fatalf("a recipe names a host that the test does not provide:\n%s", block)
		}
		blocks = append(blocks, block)
	}
	if len(blocks) != 6 {
		t.Fatalf("the recipes have %d blocks, and the test knows 6", len(blocks))
	}
	return blocks
}

// startShell runs a script in which the command rollcall talks to m. The script and its children end with the test.
func startShell(t *testing.T, m *member, output *journal, script string) (stdin io.Closer) {
	t.Helper()
	bin := t.TempDir()
	program, err := os.Executable()
	if err == nil {
		err = os.Symlink(program, filepath.Join(bin, "rollcall"))
	}
	if err != nil {
		t.Fatal(err)
	}
	shell := exec.Command("sh", "-c", script)
	shell.Env = append(os.Environ(), asProgram+"=1", "ROLLCALL_ADMIN="+m.admin, "PATH="+bin+":"+os.Getenv("PATH"), "no_proxy=127.0.0.1")
	shell.Stdout, shell.Stderr, shell.SysProcAttr = output, output, &syscall.SysProcAttr{Setpgid: true}
	pipe, err := shell.StdinPipe()
	if err == nil {
		err = shell.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) // the script may have ended by itself
		_ = shell.Wait()                                      // it was killed
	})
	return pipe
}

// TestRecipes runs both recipes from the text of the manual. The first sets the status that the second shows.
func TestRecipes(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"curl", "jq"} {
		if _, err := exec.LookPath(program); err != nil {
			testkit.LeaveOut(t, "%s is not installed: tools/need %[1]s", program)
		}
	}
	var color atomic.Value
	lamp := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { color.Store(r.FormValue("color")) }))
	t.Cleanup(lamp.Close)

	issuer, sign := plantedIssuer(t)
	dir, flags := t.TempDir(), []string{"--issuer=" + issuer, "--audience=a", "--tenant=example", "--user-claim=email", "--gossip-listen=127.0.0.1:0"}
	n := namedNode{joined(t, dir, "n1", flags...), t, sign}
	settled(t, n.member)
	var output journal
	lampShows := func(want string) {
		t.Helper()
		within(t, n.member, func() string {
			if got, _ := color.Load().(string); got != want {
				return "the lamp is " + got + ", want " + want + "; the recipes printed:\n" + output.String()
			}
			return ""
		})
	}
	connect := func() {
		n.socket("", n.token("ada@example.com"), `"done"`, `{"type":"publish","id":1,"source":"client","availability":"Available","activity":"Available"}`)
	}

	blocks := recipeBlocks(t, n.url, lamp.URL)
	names, writeKey, setStatus, clearStatus, readKey, light := blocks[0], blocks[1], blocks[2], blocks[3], blocks[4], blocks[5]
	startShell(t, n.member, &output, names+readKey+light)
	lampShows("off")
	connect()
	lampShows("green")
	status := startShell(t, n.member, &output, names+writeKey+setStatus+"read -r _\n"+clearStatus)
	lampShows("red")

	n.end(t, syscall.SIGTERM)
	lampShows("off")
	n.member = joined(t, dir, "n1", append(flags, "--listen="+strings.TrimPrefix(n.url, "http://"))...)
	settled(t, n.member)
	connect()
	lampShows("red")

	if err := status.Close(); err != nil { // ends the script's read, so that it clears the status
		t.Fatal(err)
	}
	lampShows("green")
}
