package storetest

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"rollcall/persistence"
	"rollcall/persistence/backup"
	"rollcall/persistence/users"
	"rollcall/presence"
)

// Rich returns a user with elements of most kinds, live and cleared, stamped with now.
func Rich(u presence.UserID, now time.Time) users.Commit {
	v := presence.Version(now.UnixMilli()) << 16
	add := func(k presence.Key, expires time.Time, value presence.Value) presence.Element {
		v++
		e := presence.Element{Key: k, Stamp: presence.Stamp{Version: v, Node: 7}, Value: value}
		if !expires.IsZero() {
			e.Expires = expires.UnixMilli()
		}
		return e
	}
	soon := now.Add(time.Hour)
	c := users.Commit{User: u, Wake: soon.Truncate(time.Millisecond), Elements: []presence.Element{
		add(presence.SessionKey("desk"), soon, presence.Session{
			Availability: presence.Busy, Activity: presence.ActInACall, Device: presence.Desktop, Leased: true, LastActive: now.UnixMilli(),
		}),
		add(presence.SessionKey("gone"), soon, nil),
		add(presence.PreferredKey, soon, presence.Preferred{Availability: presence.DoNotDisturb, Activity: presence.ActDoNotDisturb}),
		add(presence.NoteKey, time.Time{}, presence.Note{Content: "back at 3", Data: `{"emoji":"☕"}`, Pinned: true, Published: now.UnixMilli()}),
		add(presence.BlockKey(User(Contoso, 900)), time.Time{}, presence.Block{}),
		add(presence.BlockKey(User(Contoso, 901)), time.Time{}, nil),
		add(presence.WatchKey("phone"), soon, presence.NewWatch([]presence.UserID{User(Contoso, 1), User(Contoso, 2)})),
		add(presence.WatchKey("old"), soon, nil),
	}}
	c.State = presence.State{Availability: presence.DoNotDisturb, Activity: presence.ActDoNotDisturb, Device: presence.Desktop}
	c.Version = v
	return c
}

// MergeAll stores all commits with one Merge.
func MergeAll(t testing.TB, s *persistence.Store, cs ...users.Commit) {
	t.Helper()
	if err := Await(t, func(done func(error)) {
		s.Merge(cs, nil, func(_ []bool, err error) { done(err) })
	}); err != nil {
		t.Fatal(err)
	}
}

func StoredPolicy(t testing.TB, s *persistence.Store, tenant presence.TenantID, v presence.Version, idle time.Duration) presence.Policy {
	t.Helper()
	p := presence.DefaultPolicy(tenant)
	p.Version, p.Rules.IdleAfter = v, idle
	if err := Await(t, func(done func(error)) { s.CommitPolicy(p, done) }); err != nil {
		t.Fatal(err)
	}
	return p
}

// BackedUp returns a backup of s with the head h.
func BackedUp(t testing.TB, s *persistence.Store, h backup.BackupHead) []byte {
	t.Helper()
	var b bytes.Buffer
	count, err := s.Backup(t.Context(), &b, h, nil)
	if err != nil || count.Bytes != int64(b.Len()) {
		t.Fatalf("%+v for %d bytes: %v", count, b.Len(), err)
	}
	return b.Bytes()
}

// Only is the head of a backup that has a single part.
var Only = backup.BackupHead{Cluster: "berlin", Part: 1, Of: 1}

func File(t testing.TB, content ...[]byte) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "backup")
	if err := os.WriteFile(name, bytes.Join(content, nil), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func CopyIn(t testing.TB, s *persistence.Store, u presence.UserID) users.Commit {
	t.Helper()
	c, found, err := s.Copy(u)
	if err != nil || !found {
		t.Fatalf("copy of %s: %v, found %v", u, err, found)
	}
	slices.SortFunc(c.Elements, func(a, b presence.Element) int { return bytes.Compare([]byte(a.Key), []byte(b.Key)) })
	return c
}
