//go:build integration && linux

package deploy_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v4"

	"rollcall/test/testkit"
)

var (
	packages = flag.String("deploy.packages", "", "directory that make packages has filled; default: $ROLLCALL_PACKAGES, or else the tests build packages")
	isolated = flag.Bool("deploy.isolated", false, "set by the tests: the process has a network and mounts of its own")
)

const maxWait = testkit.MaxWait

// builders are the programs that tools/packages needs.
var builders = []string{"dpkg-deb", "rpmbuild", "helm", "jdk", "java-libraries"}

// TestMain builds the packages and starts the tests again in namespaces, so that no address, port or mount
// of theirs is the machine's.
func TestMain(m *testing.M) {
	flag.Parse()
	if *isolated {
		os.Exit(m.Run())
	}
	if err := prepare(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	runtime.LockOSThread() // Pdeathsig goes by the thread
	again := exec.Command(os.Args[0], append(os.Args[1:], "-deploy.isolated", "-deploy.packages="+*packages)...)
	again.Stdout, again.Stderr = os.Stdout, os.Stderr
	again.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if err := again.Start(); err != nil {
		fmt.Fprintln(os.Stderr, "no namespaces, so the tests that need root cannot run:", err)
		os.Exit(m.Run())
	}
	if again.Wait() != nil {
		os.Exit(1)
	}
}

// prepare puts bin/tools on PATH for the tests' shell scripts, and builds the packages unless some are given.
func prepare() error {
	if given := os.Getenv("ROLLCALL_PACKAGES"); *packages == "" && given != "" {
		if *packages = given; !filepath.IsAbs(given) {
			*packages = filepath.Join("..", given) // relative to the repository's root
		}
	}
	bin, err := filepath.Abs("../bin")
	if err = errors.Join(err, os.Setenv("PATH", bin+"/tools:"+os.Getenv("PATH"))); err != nil || *packages != "" {
		return err
	}
	for _, program := range builders {
		if _, err := exec.LookPath(program); err != nil {
			return nil // begin leaves the tests out
		}
	}
	*packages = bin + "/packages"
	build := exec.Command("../tools/packages", "--quick", *packages)
	build.Stderr = os.Stderr
	return build.Run()
}

// begin leaves the test out unless the machine has the programs, and those that build the packages.
func begin(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range slices.Concat(builders, programs) {
		testkit.Program(t, program)
	}
	t.Parallel()
}

func beginAsRoot(t *testing.T, programs ...string) {
	t.Helper()
	begin(t, append(programs, "ip", "nft", "umoci")...)
	if !*isolated {
		testkit.LeaveOut(t, "needs root, for network and mount namespaces")
	}
}

// built is the one file of the packages whose name ends so.
func built(t *testing.T, end string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(*packages, "*"+end))
	if len(found) != 1 {
		t.Fatalf("packages that end in %s: %q, %v", end, found, err)
	}
	return found[0]
}

func version(t *testing.T) string {
	return strings.TrimSuffix(strings.TrimPrefix(filepath.Base(built(t, ".tgz")), "rollcall-"), ".tgz")
}

// run returns the standard output of a command that must succeed.
func run(t *testing.T, command ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	c := exec.Command(command[0], command[1:]...)
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%q: %v\n%s%s", command, err, out, &stderr)
	}
	return string(out)
}

// shell is run for a script, with args as $1 and so on.
func shell(t *testing.T, script string, args ...string) string {
	t.Helper()
	return run(t, append([]string{"bash", "-euo", "pipefail", "-c", script, "bash"}, args...)...)
}

func fails(t *testing.T, says string, command ...string) {
	t.Helper()
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err == nil || !strings.Contains(string(out), says) {
		t.Errorf("%q should fail with %q: %v\n%s", command, says, err, out)
	}
}

func has(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is not in:\n%s", part, text)
		}
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	testkit.Must(t, err)
	return string(text)
}

func write(t *testing.T, name, text string) {
	t.Helper()
	testkit.Must(t, os.MkdirAll(filepath.Dir(name), 0o755))
	testkit.Must(t, os.WriteFile(name+".new", []byte(text), 0o644))
	testkit.Must(t, os.Rename(name+".new", name))
}

// doc is a part of a YAML or JSON document. Keys are matched exactly, as Kubernetes does.
type doc struct{ value any }

func parse(t *testing.T, text string) (d doc) {
	t.Helper()
	testkit.Must(t, yaml.Unmarshal([]byte(text), &d.value))
	return d
}

// at follows keys that are joined by dots.
func (d doc) at(path string) doc {
	for key := range strings.SplitSeq(path, ".") {
		d = doc{d.fields()[key]}
	}
	return d
}

func (d doc) fields() map[string]any {
	m, _ := d.value.(map[string]any)
	return m
}

func (d doc) list() (items []doc) {
	all, _ := d.value.([]any)
	for _, item := range all {
		items = append(items, doc{item})
	}
	return items
}

// named is the item of a list that has the name.
func (d doc) named(name string) doc {
	for _, item := range d.list() {
		if item.text("name") == name {
			return item
		}
	}
	return doc{}
}

func (d doc) text(path string) string {
	if v := d.at(path).value; v != nil {
		return fmt.Sprint(v)
	}
	return ""
}

func (d doc) texts(path string) (texts []string) {
	for _, item := range d.at(path).list() {
		texts = append(texts, fmt.Sprint(item.value))
	}
	return texts
}
