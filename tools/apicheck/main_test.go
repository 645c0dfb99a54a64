package main

import (
	"os"
	"slices"
	"testing"
	"testing/fstest"
)

func module(t *testing.T, files map[string]string) string {
	t.Helper()
	tree := fstest.MapFS{"go.mod": {Data: []byte("module rollcall\ngo 1.26\n")}}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestBreaksAreFoundBehindAliases(t *testing.T) {
	const usesKept = `package c; import "rollcall/a"; func Use(a.Kept) {}`
	release := module(t, map[string]string{
		"a/a.go": `package a
			const Protocol = 1
			type Kept struct{ X int }
			type Damaged struct{ X, Y int }
			func (*Damaged) M() {}
			func Gone() {}
			func Use(Kept) {}`,
		"b/b.go":                      "package b",
		"c/c.go":                      usesKept,
		"test/clustertest/calls/c.go": "package calls",
		"gateway/gatewaytest/g.go":    "package gatewaytest",
		"internal/i/i.go":             "package i",
	})
	current := module(t, map[string]string{
		"a/a.go": `package a
			import "rollcall/a/internal/moved"
			const Protocol = 2
			type Kept = moved.Kept
			type Damaged = moved.Damaged
			func Use(Kept) {}`,
		"c/c.go": usesKept,
		"a/internal/moved/moved.go": `package moved
			type Kept struct{ X int }
			type Damaged struct{ X int }`,
	})
	got, err := compare(release, current, nil)
	want := []string{
		"rollcall/a: (*Damaged).M: removed", "rollcall/a: Damaged.Y: removed", "rollcall/a: Gone: removed",
		"rollcall/b: package removed", "rollcall/gateway/gatewaytest: package removed",
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestBreaksAreFoundBehindAliasesOfTheRelease(t *testing.T) {
	withAliases := func(internal, types string) string {
		return module(t, map[string]string{
			"a/a.go": `package a
				import moved "rollcall/internal/` + internal + `"
				type Kept = moved.Kept
				type Damaged = moved.Damaged
				func Use(Kept) {}`,
			"internal/" + internal + "/moved.go": "package moved\n" + types,
		})
	}
	release := withAliases("first", "type Kept struct{ X int }; type Damaged struct{ X, Y int }; func (*Damaged) M() {}")
	for _, internal := range []string{"first", "second"} {
		got, err := compare(release, withAliases(internal, "type Kept struct{ X int }; type Damaged struct{ X int }"), nil)
		want := []string{"rollcall/a: Damaged.Y: removed", "rollcall/a: rollcall/internal/first.(*rollcall/a.Damaged).M: removed"}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("with the types in internal/%s: got %q, %v; want %q", internal, got, err, want)
		}
	}
}

func TestBreaksAreFoundInTypesThatProgramsCannotName(t *testing.T) {
	with := func(methods string) string {
		return module(t, map[string]string{
			"a/a.go":          `package a; import "rollcall/internal/i"; type S struct{}; func (*S) Keys() *i.Keys { return nil }`,
			"internal/i/i.go": "package i; type Keys struct{}; func (*Keys) Kept() {}; " + methods,
		})
	}
	got, err := compare(with("func (*Keys) Gone() {}; func (*Keys) Put(...int) {}"), with("func (*Keys) Put(int) {}"), nil)
	want := []string{"rollcall/a: S.Keys().Gone: removed or changed", "rollcall/a: S.Keys().Put: removed or changed"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestOnlyTheAPIMayGrowAndInternalTypesMayMove(t *testing.T) {
	with := func(internal, added string) map[string]string {
		return map[string]string{
			"a/a.go":           `package a; import i "rollcall/internal/` + internal + `"; type S struct{}; func Use(i.T) {}; ` + added,
			"client/client.go": "package client; type S struct{}; " + added,

			"internal/" + internal + "/i.go": "package i; type T struct{}",
		}
	}
	current := with("base/moved", "func New() {}; func (S) More() {}")
	current["b/b.go"] = "package b"
	got, err := compare(module(t, with("i", "")), module(t, current), nil)
	want := []string{"rollcall/a: New: added", "rollcall/a: S.More: added", "rollcall/b: package added outside an internal folder"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
