// Command apicheck reports the changes that would stop a Go program written against a release from compiling, and new
// exported names outside the packages that are meant as API. Each such name would have to be kept for good.
//
//	apicheck RELEASE_DIR CURRENT_DIR [PACKAGE...]
//
// It compares the packages, by default all that the release lets other modules import, with the library behind
// apidiff. The apidiff command is not enough: it reports a type as changed when the type has moved to an internal
// package and left an alias, although programs still compile. It also misses changes to such a type in later releases.
//
// The last release is enough, because it has passed this check against the one before.
package main

import (
	_ "embed"
	"errors"
	"fmt"
	"go/types"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// exempt matches the packages without a promise: internal ones, and those of the cluster tests. Other support for tests,
// such as gatewaytest, has been promised since 0.2.0.
var exempt = regexp.MustCompile(`/internal(/|$)|^rollcall/test/clustertest(/|$)`)

// mayGrow matches the packages that are meant as API.
var mayGrow = regexp.MustCompile(`^rollcall/(client|presence|messages)$`)

//go:embed accepted.txt
var accepted string

// releaseFlags are those of tools/buildrelease, so that the release's packages are found in the build cache.
var releaseFlags = []string{"-gcflags=rollcall/...=-l -dwarf=false"}

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: apicheck RELEASE_DIR CURRENT_DIR [PACKAGE...]")
		os.Exit(2)
	}
	breaks, err := compare(os.Args[1], os.Args[2], os.Args[3:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "apicheck:", err)
		os.Exit(2)
	}
	breaks = slices.DeleteFunc(breaks, func(b string) bool { return slices.Contains(strings.Split(accepted, "\n"), b) })
	for _, b := range breaks {
		fmt.Println(b)
	}
	if len(breaks) > 0 {
		os.Exit(1)
	}
}

// compare returns one line for each incompatible change between the modules in the two directories.
func compare(releaseDir, currentDir string, patterns []string) (breaks []string, err error) {
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}
	released, err := load(releaseDir, releaseFlags, patterns)
	if err != nil {
		return nil, err
	}
	current, err := load(currentDir, nil, patterns)
	if err != nil {
		return nil, err
	}
	for _, path := range slices.Sorted(maps.Keys(released)) { // the first of several aliases gets the type
		if current[path] != nil {
			undoMoves(released[path], current[path])
		}
	}
	hidden := hiddenTypes{seen: map[*types.Named]bool{}}
	for _, path := range slices.Sorted(maps.Keys(released)) {
		if current[path] != nil {
			hidden.comparePackages(released[path], current[path])
		}
	}
	breaks = hidden.breaks
	for path, old := range released {
		if current[path] == nil {
			breaks = append(breaks, path+": package removed")
			continue
		}
		for _, change := range refused(old, current[path], mayGrow.MatchString(path)) {
			breaks = append(breaks, path+": "+change)
		}
	}
	for path := range current {
		if released[path] == nil {
			breaks = append(breaks, path+": package added outside an internal folder")
		}
	}
	slices.Sort(breaks)
	return slices.Compact(breaks), nil
}

// load returns the importable packages that match the patterns, by import path.
func load(dir string, flags, patterns []string) (map[string]*types.Package, error) {
	listed, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedFiles}, patterns...)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, p := range listed {
		if p.Name != "main" && len(p.GoFiles) > 0 && !exempt.MatchString(p.PkgPath) {
			paths = append(paths, p.PkgPath)
		}
	}
	if len(paths) == 0 {
		return nil, errors.New("no importable package in " + dir)
	}
	mode := packages.NeedName | packages.NeedTypes
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: mode, BuildFlags: flags}, paths...)
	if err != nil {
		return nil, err
	}
	byPath := map[string]*types.Package{}
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			return nil, fmt.Errorf("load %s in %s: %w", p.PkgPath, dir, p.Errors[0])
		}
		byPath[p.PkgPath] = p.Types
	}
	return byPath, nil
}

// valueChange matches a constant's new value. Programs still compile, and protocol numbers must be able to rise.
var valueChange = regexp.MustCompile(`^\w+: value changed from `)

// internalType matches a type that programs cannot name. hiddenTypes compares such types by their members.
var internalType = regexp.MustCompile(`rollcall/([\w/]+/)?internal/[\w/]+\.`)

// refused returns the incompatible changes, and the added names too unless the package may grow.
func refused(old, current *types.Package, mayGrow bool) (messages []string) {
	for _, change := range apidiff.Changes(old, current).Changes {
		added := !mayGrow && strings.HasSuffix(change.Message, ": added") && !internalType.MatchString(change.Message)
		if added || !change.Compatible && !valueChange.MatchString(change.Message) && !onlyMoved(change.Message) {
			messages = append(messages, change.Message)
		}
	}
	return messages
}

// onlyMoved reports whether a change consists of internal types that have moved to other internal packages.
func onlyMoved(message string) bool {
	_, change, _ := strings.Cut(internalType.ReplaceAllString(message, "internal."), ": changed from ")
	was, is, ok := strings.Cut(change, " to ")
	return ok && was == is && internalType.MatchString(message)
}

// undoMoves finds each released type that is an alias of an internal type, in the release or now. It declares that type
// in its released package again, in memory, so that apidiff compares its fields, its methods and every signature that
// uses it.
func undoMoves(old, current *types.Package) {
	for _, name := range old.Scope().Names() {
		was, isType := old.Scope().Lookup(name).(*types.TypeName)
		is, stillType := current.Scope().Lookup(name).(*types.TypeName)
		if isType && stillType && was.Exported() && (!was.IsAlias() || undoMove(was)) {
			undoMove(is)
		}
	}
}

// undoMove declares an internal type in the place of its alias, and reports whether the name was such an alias.
func undoMove(alias *types.TypeName) bool {
	target, ok := types.Unalias(alias.Type()).(*types.Named)
	if !ok || target.Obj().Pkg() == nil || !exempt.MatchString(target.Obj().Pkg().Path()) {
		return false
	}
	*target.Obj() = *types.NewTypeName(alias.Pos(), alias.Pkg(), alias.Name(), target)
	return true
}
