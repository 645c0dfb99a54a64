package feed_test

import (
	"fmt"
	"testing"

	"rollcall/persistence/feed"
	. "rollcall/persistence/storetest"
	"rollcall/presence"
	"rollcall/presence/shard"
	"rollcall/test/testkit"
)

func TestChangesOfSomeShardsKeepTheirTokens(t *testing.T) {
	t.Parallel()
	s := OpenStore(t, TestConfig(t))
	alice, bob := User(Contoso, 1), User(Contoso, 2)
	Announce(t, s, bob, 1, 3)
	Announce(t, s, alice, 4, 4)
	Announce(t, s, bob, 5, 6)
	Announce(t, s, alice, 7, 7)
	Announce(t, s, bob, 8, 9)
	all, _, err := s.Changes(Contoso, feed.Token{}, 100)
	testkit.Must(t, err)
	var wanted shard.Set
	wanted.Add(alice.Shard())

	for limit, want := range map[int]string{100: "[[1 4 7]]", 2: "[[1 4] [7]]"} {
		var pages [][]uint64
		var at feed.Token
		for {
			page, next, err := s.ChangesOf(Contoso, &wanted, at, limit)
			testkit.Must(t, err)
			at = next
			if len(page) == 0 {
				break
			}
			var versions []uint64
			for _, c := range page {
				versions = append(versions, uint64(c.Version))
				if c != all[c.Version-presence.Version(1)] {
					t.Errorf("got %+v, but a reader of all gets %+v", c, all[c.Version-1])
				}
			}
			pages = append(pages, versions)
		}
		if got := fmt.Sprint(pages); got != want || at != s.FeedEnd(Contoso) {
			t.Errorf("pages of %d: got %s up to %v, want %s up to the end", limit, got, at, want)
		}
	}
}
