package client_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"rollcall/client"
	"rollcall/messages"
	"rollcall/presence"
)

// The names are given before the tenant is known, and the node never returns them.
func TestNamesOutliveTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const name, other = "auth0|1", "https://id.example.com/2"
		home, _ := presence.ParseTenant(tenant)
		id := func(name string) string { return presence.OrgMRI(presence.NameGUID(home, name)) }
		n := newNode(t)
		c := n.start(n.config())
		watch := async(func() error { return c.Watch(t.Context(), name, other) })
		synctest.Wait()
		p, _ := n.welcomed("s1", false)
		p.done(p.read().Id, &messages.Done{Watching: 1, Refused: []string{id(other)}})
		if r, err := (*client.Refused)(nil), watch(); !errors.As(err, &r) || !slices.Equal(r.Users, []string{other}) {
			t.Fatalf("got %v, want %s refused", err, other)
		}
		p.drop()
		p, _ = n.welcomed("s2", false)
		p.watching(id(name))
		p.batch(1, item(id(name), 5, presence.Busy))
		p.acked(1)
		got := <-c.Changes()
		if kept, _ := c.Presence(name); got.UserName != name || kept != got || !slices.Equal(c.Watching(), []string{name}) {
			t.Errorf("change %+v, kept %+v, watching %v", got, kept, c.Watching())
		}
		unwatch := async(func() error { return c.Unwatch(t.Context(), name) })
		p.watching()
		if err := unwatch(); err != nil || len(c.Watching()) != 0 {
			t.Errorf("still watching %v, %v", c.Watching(), err)
		}
	})
}
