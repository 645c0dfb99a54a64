package actors

import (
	"fmt"
	"testing"
	"time"

	"rollcall/actors/internal/group"
	"rollcall/actors/internal/write"
	"rollcall/internal/directory/groupcount"
	"rollcall/internal/testkit"
	"rollcall/presence"
)

func (b *board) await() {
	testkit.Eventually(b.t, "all states have arrived", func() bool {
		last, times := b.frames()
		return len(times) > 0 && last.Pending == 0 && last.Err == nil
	})
}

// BenchmarkPublishInGroups compares a publish by a member of 20 watched groups with the same publish by a member of
// none, on one node. Both have the same ordinary watchers, and take turns in rounds. The store is in memory, which
// makes the groups' share larger than it is with a disk.
func BenchmarkPublishInGroups(b *testing.B) {
	for _, watchers := range []int{50, 10, 0} {
		b.Run(fmt.Sprint("watchers=", watchers), func(b *testing.B) {
			const publishers, groups, round = 200, 20, 1000
			w := benchWorld(b)
			users, sinks := crowdOf(2*publishers), w.sinks(watchers)
			w.watchAll(sinks, func(int) []presence.UserID { return users })
			testkit.Eventually(b, "the snapshots are there", func() bool { return total(sinks) >= int64(watchers*len(users)) })
			s := newStaff(b, users, w)
			for i := range groups {
				w.board(bob).show(s.team(fmt.Sprint("team", i), users[:publishers]...), groupcount.Window{Size: 50}).await()
			}
			var spent [2]time.Duration
			b.ResetTimer()
			for done := 0; done < b.N; done += round {
				for side := range spent {
					spent[side] += w.publishRound(users[side*publishers:][:publishers], done, min(round, b.N-done))
				}
			}
			b.ReportMetric(float64(spent[0])/float64(b.N), "ns/member")
			b.ReportMetric(float64(spent[1])/float64(b.N), "ns/other")
			b.ReportMetric(100*(float64(spent[0])/float64(spent[1])-1), "%more")
		})
	}
}

// publishRound makes count visible changes, of which 64 are in flight at a time, and returns how long that took.
func (w *world) publishRound(users []presence.UserID, from, count int) time.Duration {
	inFlight := make(chan struct{}, 64)
	begin := time.Now()
	for i := from; i < from+count; i++ {
		inFlight <- struct{}{}
		p := w.busy()
		if i/len(users)%2 == 0 {
			p = w.away()
		}
		w.node.Ask(userAddress(users[i%len(users)]), message(p, write.Origin{}), time.Minute, func(any, error) { <-inFlight })
	}
	for range cap(inFlight) {
		inFlight <- struct{}{}
	}
	return time.Since(begin)
}

// BenchmarkOpenGroup opens a group of 50,000 on a node with a real store. "cold" activates all of their actors, and
// "active" finds them in memory, so its heap is the gateway's alone. The second viewer finds the group counted.
func BenchmarkOpenGroup(b *testing.B) {
	const people = 50_000
	users := crowdOf(people)
	s := newStaff(b, users)
	for _, kind := range []string{"cold", "active"} {
		b.Run(kind, func(b *testing.B) {
			for range b.N {
				w := start(b)
				w.UseDirectory(s.of)
				if w.fast(home); kind == "active" {
					w.publishRound(users, 0, people)
				}
				before, begin := heap(), time.Now()
				w.board(bob).show(group.Everybody, groupcount.Window{Size: 100}).await()
				b.ReportMetric(time.Since(begin).Seconds()*1000, "ms/first-viewer")
				begin = time.Now()
				w.board(carol).show(group.Everybody, groupcount.Window{Size: 100}).await()
				b.ReportMetric(time.Since(begin).Seconds()*1000, "ms/second-viewer")
				b.ReportMetric((float64(heap())-float64(before))/people, "B/member")
				w.store.stop()
			}
		})
	}
}
