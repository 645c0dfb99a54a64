package clustertest

import (
	"bytes"
	"errors"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// TestFirstReleaseData: what the first release has stored is whole in today's
// program, from its directory and from its backup; and when the node goes back,
// what today's program has stored is whole in the first release.
func TestFirstReleaseData(t *testing.T) {
	r := firstRelease(t)
	early := r.remember(t, 1)
	backup := filepath.Join(t.TempDir(), "backup")
	runs(t, *oldProgram, "backup", "--admin", r.node.admin(""), "-o", backup)

	r.stop(t)
	runs(t, r.cluster.program, "check", "--data", r.node.data)
	r.start(t, false)
	r.has(t, "today's program, in the directory,", early, true)

	late := r.remember(t, 2)
	r.stop(t)
	r.start(t, true)
	r.has(t, "the first release, again,", early, true)
	r.has(t, "the first release, of what is new,", late, true)

	r.stop(t)
	if err := r.node.wipe(); err != nil {
		t.Fatal(err)
	}
	runs(t, r.cluster.program, "restore", "--data", r.node.data, backup)
	r.start(t, false)
	r.has(t, "today's program, in the backup,", early, false)
}

// TestFirstReleaseClients: the tests of the first release, as it has them, play with
// today's nodes. Their users have its SDK, their once-writers and readers its protocol,
// and they ask for nodes by its flags and its administration.
func TestFirstReleaseClients(t *testing.T) {
	needsOld(t)
	nodes, err := built()
	if err != nil {
		t.Fatal(err)
	}
	bin := filepath.Dir(*oldProgram)
	play := exec.CommandContext(t.Context(), filepath.Join(bin, "clustertest"),
		"-test.v", "-test.run=TestCluster/restart$", "-clustertest.short", "-clustertest.node="+nodes)
	play.Dir = filepath.Join(bin, "..", "clustertest") // where its scenarios are
	out, err := play.CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("--- PASS: TestCluster/restart")) {
		t.Errorf("%v\n%s", err, out)
	}
}

func needsOld(t *testing.T) {
	t.Helper()
	if *oldProgram == "" {
		t.Skip("it needs the program of the first release: make upgrade-test") //nolint:forbidigo // CI runs it in make upgrade-test
	}
}

// release is one node that changes its program.
type release struct {
	cluster *cluster
	node    *node
}

// firstRelease starts the node, with the program of the first release.
func firstRelease(t *testing.T) *release {
	t.Helper()
	return firstReleaseAmong(t, 1)
}

// firstReleaseAmong starts so many nodes, of which the others have today's program.
func firstReleaseAmong(t *testing.T, nodes int) *release {
	t.Helper()
	needsOld(t)
	net := newNetwork()
	c, err := newCluster(net, t.TempDir(), &script{})
	if err != nil {
		t.Fatal(errors.Join(err, net.close()))
	}
	t.Cleanup(func() {
		for _, n := range c.nodes {
			if t.Failed() {
				t.Logf("end of the log of %s:\n%s", n.name, n.tail(3000))
			}
		}
		if err := errors.Join(c.close(), net.close()); err != nil {
			t.Error(err)
		}
	})
	c.old["n1"] = true
	if err := c.form(nodes); err != nil {
		t.Fatal(err)
	}
	return &release{c, c.nodes[0]}
}

func (r *release) stop(t *testing.T) {
	t.Helper()
	if err := errors.Join(r.node.signal(syscall.SIGTERM), r.node.wait(drainTime)); err != nil {
		t.Fatal(err)
	}
}

func (r *release) start(t *testing.T, old bool) {
	t.Helper()
	r.cluster.old[r.node.name] = old
	if err := errors.Join(r.node.start(r.cluster.programOf(r.node)), r.cluster.agreed(maxWait)); err != nil {
		t.Fatal(err)
	}
}

// memory is what the node said of belongings when they were new.
type memory struct {
	*belongings
	said, fed map[string]any
}

func (r *release) remember(t *testing.T, tenant int) *memory {
	t.Helper()
	b, err := bring(t.Context(), r.cluster, r.node, tenant)
	if err != nil {
		t.Fatal(err)
	}
	said, err := b.found(t.Context(), r.node)
	fed, errFeed := b.told(t.Context(), r.node)
	if err := errors.Join(err, errFeed); err != nil {
		t.Fatal(err)
	}
	return &memory{b, said, fed}
}

// has looks for belongings in what the node has, and for the feed unless it was
// restored.
func (r *release) has(t *testing.T, what string, m *memory, feed bool) {
	t.Helper()
	said, err := m.found(t.Context(), r.node)
	missing := lacking(m.said, said, "")
	if feed {
		fed, errFeed := m.told(t.Context(), r.node)
		err, missing = errors.Join(err, errFeed), append(missing, lacking(m.fed, fed, "")...)
	}
	if err := errors.Join(err, few(missing)); err != nil {
		t.Errorf("%s lacks something: %v", what, err)
	}
}

// runs a command of a program, which must succeed.
func runs(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
		t.Fatalf("node %s: %v\n%s", args[0], err, out)
	}
}
