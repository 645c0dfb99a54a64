package client_test

import (
	"flag"
	"fmt"
	"go/importer"
	gotoken "go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rollcall/internal/norace"
)

var writeSurface = flag.String("client.surface", "", "file to which the package's surface is written: done once, for each release")

// TestProgramsOfReleasesCompile: all that a program can name of a released client
// is there and has the same type; more may be.
func TestProgramsOfReleasesCompile(t *testing.T) {
	norace.Only(t)
	now := surfaceOf(t, "rollcall/client")
	if *writeSurface != "" {
		if err := os.WriteFile(*writeSurface, []byte(strings.Join(now, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	releases, err := filepath.Glob("testdata/surface-*.txt")
	if err != nil || len(releases) == 0 {
		t.Fatal("no release is known", err)
	}
	for _, file := range releases {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
			if _, ok := slices.BinarySearch(now, line); !ok {
				t.Errorf("%s has %q, which is gone or has changed", filepath.Base(file), line)
			}
		}
	}
}

// surface is what can be named of a package, and of what its types lead to in
// others of this module: a line each.
type surface struct {
	packages types.Importer
	lines    []string
	seen     map[types.Object]bool
}

func surfaceOf(t *testing.T, path string) []string {
	t.Helper()
	s := surface{packages: compiled(t, path), seen: map[types.Object]bool{}}
	scope := s.scope(path)
	for _, name := range scope.Names() {
		if o := scope.Lookup(name); o.Exported() {
			s.object(o)
		}
	}
	slices.Sort(s.lines)
	return s.lines
}

// compiled reads what the compiler has written about a package and those that it
// imports.
func compiled(t *testing.T, path string) types.Importer {
	t.Helper()
	list := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", path)
	list.Env = append(os.Environ(), "GOAMD64=") // that of make test-go would compile everything once more
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		name, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[name] = file
	}
	return importer.ForCompiler(gotoken.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
}

func (s *surface) scope(path string) *types.Scope {
	p, err := s.packages.Import(path)
	if err != nil {
		panic(err) // the package under test imports it
	}
	return p.Scope()
}

func (s *surface) say(form string, args ...any) {
	s.lines = append(s.lines, fmt.Sprintf(form, args...))
}

func (s *surface) object(o types.Object) {
	if s.seen[o] {
		return
	}
	s.seen[o] = true
	name := o.Pkg().Name() + "." + o.Name()
	switch o := o.(type) {
	case *types.Const:
		s.say("const %s %s = %s", name, s.name(o.Type()), o.Val().ExactString())
	case *types.Var:
		s.say("var %s %s", name, s.name(o.Type()))
	case *types.Func:
		s.say("func %s%s", name, s.signature(o))
	case *types.TypeName:
		s.typeName(name, o)
	}
}

func (s *surface) typeName(name string, o *types.TypeName) {
	if o.IsAlias() {
		s.say("type %s = %s", name, s.name(types.Unalias(o.Type())))
		return
	}
	if types.Comparable(o.Type()) {
		s.say("type %s can be compared", name)
	}
	switch u := o.Type().Underlying().(type) {
	case *types.Struct:
		s.say("type %s struct", name)
		for f := range u.Fields() {
			if f.Exported() {
				s.say("field %s.%s %s", name, f.Name(), s.name(f.Type()))
			}
		}
	case *types.Interface:
		s.say("type %s interface", name)
	default:
		s.say("type %s %s", name, s.name(u))
	}
	for m := range types.NewMethodSet(types.NewPointer(o.Type())).Methods() {
		if f := m.Obj().(*types.Func); f.Exported() {
			kind := "*"
			if types.NewMethodSet(o.Type()).Lookup(nil, f.Name()) != nil {
				kind = ""
			}
			s.say("method (%s%s).%s%s", kind, name, f.Name(), s.signature(f))
		}
	}
	s.belonging(o)
}

// belonging adds what makes values of a type that is another package's.
func (s *surface) belonging(o *types.TypeName) {
	scope := s.scope(o.Pkg().Path())
	for _, name := range scope.Names() {
		c := scope.Lookup(name)
		made := c.Type()
		if f, ok := c.(*types.Func); ok && f.Signature().Results().Len() > 0 {
			made = f.Signature().Results().At(0).Type()
		}
		if _, isType := c.(*types.TypeName); !isType && c.Exported() && types.Identical(made, o.Type()) {
			s.object(c)
		}
	}
}

// signature is one without the names of parameters.
func (s *surface) signature(f *types.Func) string {
	bare := func(all *types.Tuple) *types.Tuple {
		var list []*types.Var
		for v := range all.Variables() {
			list = append(list, types.NewParam(gotoken.NoPos, nil, "", v.Type()))
		}
		return types.NewTuple(list...)
	}
	g := f.Signature()
	text := s.name(types.NewSignatureType(nil, nil, nil, bare(g.Params()), bare(g.Results()), g.Variadic()))
	return strings.TrimPrefix(text, "func")
}

var ofModule = regexp.MustCompile(`(rollcall/\w+)\.(\w+)`)

// name is a type in words. Types of this module in it are a part of the surface.
func (s *surface) name(t types.Type) string {
	text := types.TypeString(t, (*types.Package).Path)
	for _, found := range ofModule.FindAllStringSubmatch(text, -1) {
		s.object(s.scope(found[1]).Lookup(found[2]))
	}
	return text
}
