package changefeed

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"rollcall/presence/shard"
	"rollcall/test/testkit"
)

func TestAFollowerOfOneUserGetsFewOthers(t *testing.T) {
	for _, nodes := range []int{1, 4} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			inFeedNet(t, nodes, func(n *feedNet) {
				t := n.t
				p, users := n.feeds[n.names[0]], usersOf(60)
				for _, busy := range []bool{true, false} {
					for _, u := range users {
						n.say(p, u, busy)
					}
					time.Sleep(5 * time.Second)
				}
				follow := func(after Position, wanted *shard.Set) (all []Change) {
					testkit.Must(t, p.server.Follow(t.Context(), Follow{Tenant: home, After: after, Wanted: wanted, Each: func(cs []Change) error {
						all = append(all, cs...)
						return nil
					}}))
					return all
				}
				one, wanted := users[30], new(shard.Set)
				wanted.Add(one.Shard())
				got := follow(FromStart, wanted)
				if len(got) > 2+nodes {
					t.Errorf("it got %d changes", len(got))
				}
				got = slices.DeleteFunc(got, func(c Change) bool { return c.User != one })
				if len(got) != 2 {
					t.Fatalf("it got %d of the user's two changes", len(got))
				}

				// A position stands just after its change, also for a reader who goes on with all users.
				rest := follow(got[1].Position, nil)
				owner, _ := p.Table().Owner(one.Shard())
				for i, u := range users[30:] {
					if other, _ := p.Table().Owner(u.Shard()); other.ID != owner.ID {
						continue // the changes in different logs have no order
					}
					if has := slices.ContainsFunc(rest, func(c Change) bool { return c.User == u }); has != (i > 0) {
						t.Errorf("user %d after the last position: %t", 30+i, has)
					}
				}
			})
		})
	}
}
