package persistence

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"rollcall/internal/testkit"
	"rollcall/persistence/internal/kv"
	"rollcall/presence"
)

// wantAllSet checks that every field of the struct v is nonzero, apart from the exceptions.
func wantAllSet(t *testing.T, source string, v any, exceptions ...string) {
	t.Helper()
	for field, value := range reflect.ValueOf(v).Fields() {
		if value.IsZero() && !slices.Contains(exceptions, field.Name) {
			t.Errorf("%s: %T.%s is zero: a new field must be set by this test, stored, and read back", source, v, field.Name)
		}
	}
}

func wantEqual[T any](t *testing.T, source string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", source, diff)
	}
}

// fullCommit returns a commit in which every stored field is set.
func fullCommit() Commit {
	state, _ := testkit.VaryFields(presence.State{})
	v := versionAt(noon)
	return Commit{User: user(contoso, 1), Elements: []presence.Element{note(v, "back soon")}, State: state, Version: v, Wake: noon.Add(time.Hour)}
}

func TestEveryFieldOfACommitIsStoredAndConverted(t *testing.T) {
	t.Parallel()
	s, other, want := atNoon(t), atNoon(t), fullCommit()
	wantAllSet(t, "the test's commit", want, "Feed", "History", "Spare") // these three are not part of a stored user
	commit(t, s, want)

	converted, err := CommitOf(want.Message())
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "Message and CommitOf", converted, want)
	wantEqual(t, "Copy", copyIn(t, s, want.User), want)
	pullAll(t, other, s, want.User.Shard())
	wantEqual(t, "Differing and Merge", copyIn(t, other, want.User), want)
	restored, _ := restoredTo(t, file(t, backedUp(t, s, only)))
	wantEqual(t, "Backup and Restore", copyIn(t, restored, want.User), want)

	loaded := load(t, s, want.User)
	wantAllSet(t, "Load", loaded, "Incomplete") // set by callers
	wantEqual(t, "Load", loaded.State, want.State)
}

func TestEveryFieldOfAFeedEntryIsStored(t *testing.T) {
	t.Parallel()
	s, other, c := atNoon(t), atNoon(t), fullCommit()
	for range 2 { // only the second entry has a predecessor
		c.Version, c.Feed = c.Version+1, &FeedEntry{}
		commit(t, s, c)
	}
	wantAllSet(t, "Commit", *c.Feed)
	pullAll(t, other, s, c.User.Shard())
	for source, store := range map[string]*Store{"the origin": s, "another node": other} {
		part, err := store.FeedRead(FeedQuery{Tenant: contoso, From: FeedOldest, Shards: kv.AllShards, Limit: 2, Bytes: 1 << 20})
		if err != nil || len(part.Changes) != 2 {
			t.Fatalf("FeedRead on %s returned %d changes and %v, want 2", source, len(part.Changes), err)
		}
		wantEqual(t, "FeedRead on "+source, part.Changes[1].FeedEntry, *c.Feed)
	}
	changes, _, err := s.Changes(contoso, Token{}, 1)
	if err != nil || len(changes) != 1 {
		t.Fatalf("Changes returned %d changes and %v, want 1", len(changes), err)
	}
	wantAllSet(t, "Changes", changes[0])
	wantEqual(t, "Changes", changes[0].State, c.State)
}
