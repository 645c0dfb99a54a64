package repo_test

import (
	"go/ast"
	"testing"

	"rollcall/internal/testkit"
)

// maxPackageFiles limits the hand-written source files of a package. Tests do not count.
const maxPackageFiles = 25

func TestPackagesAreSmallAndDocumented(t *testing.T) {
	testkit.NoRace(t)
	files, err := sources()
	if err != nil {
		t.Fatal(err)
	}
	count, documented := map[string]int{}, map[string]bool{}
	for _, s := range files {
		if !s.test && !ast.IsGenerated(s.file) {
			count[s.folder]++
			documented[s.folder] = documented[s.folder] || s.file.Doc != nil
		}
	}
	if count["presence"] == 0 {
		t.Fatal("the source files were not found")
	}
	for folder, n := range count {
		if n > maxPackageFiles {
			t.Errorf("%s has %d source files, want at most %d: split it by subject", folder, n, maxPackageFiles)
		}
		if !documented[folder] {
			t.Errorf("%s has no package comment", folder)
		}
	}
}
