package rollcall_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"
)

// builtFolders are filled and emptied by steps of make check while other steps walk the tree. A walk that enters one
// fails when a file goes away under it.
var builtFolders = []string{"bin", "dist", "node_modules", "playwright-report", "test-results"}

func TestGoDoesNotEnterBuiltFolders(t *testing.T) {
	code := &fstest.MapFile{Data: []byte("package p\n")}
	module := fstest.MapFS{"source/p.go": code}
	for _, name := range []string{"go.mod", "go.sum"} {
		module[name] = &fstest.MapFile{Data: []byte(read(t, os.DirFS("."), name))}
	}
	for _, folder := range builtFolders {
		module[folder+"/unpacking/p.go"] = code
	}
	list := exec.CommandContext(t.Context(), "go", "list", "./...")
	list.Dir, list.Stderr = t.TempDir(), t.Output()
	if err := os.CopyFS(list.Dir, module); err != nil {
		t.Fatal(err)
	}
	out, err := list.Output()
	if got := strings.TrimSpace(string(out)); err != nil || got != "rollcall/source" {
		t.Fatalf("./... is %q (%v), want rollcall/source alone: see ignore in go.mod", got, err)
	}
}
