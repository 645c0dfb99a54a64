package directory

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
)

// staffOf returns a change that adds people with random names of three syllables, and a group of them all.
func staffOf(size int) Change {
	r := rand.New(rand.NewPCG(1, 2))
	word := func() (w string) {
		for range 3 {
			w += string("bdfghklmnprst"[r.IntN(13)]) + string("aeiou"[r.IntN(5)])
		}
		return w
	}
	c := Change{Groups: []Group{group("All")}, Members: []Members{{Group: group("All").ID}}}
	for n := range size {
		c.People = append(c.People, Person{
			User: id(n), DisplayName: word() + " " + word(), Mail: fmt.Sprintf("p%d@example.com", n),
			Department: fmt.Sprint("Unit ", n%2000), Title: "Engineer", Source: CSV,
		})
		c.Members[0].Add = append(c.Members[0].Add, id(n))
	}
	return c
}

var benchmarkSizes = []int{1000, 100_000}

func BenchmarkSearch(b *testing.B) {
	for _, size := range benchmarkSizes {
		s, all := apply(b, New(home, true), staffOf(size)), group("All").ID
		for _, tt := range []struct {
			name  string
			query Query
		}{
			{"first-page", Query{}},
			{"last-page", Query{Offset: size - 50}},
			{"other-source", Query{Source: SCIM, Inactive: true}},
			{"letter", Query{Text: "b"}},
			{"prefix", Query{Text: "bade"}},
			{"everybody", Query{Text: "engineer"}},
			{"address", Query{Text: "p777@example.com"}},
			{"part", Query{Text: "adefi"}},
			{"typo", Query{Text: "badefx"}},
			{"no-match", Query{Text: "zzzzzz"}},
			{"no-match-like-a-name", Query{Text: "schmidt"}},
			{"no-match-short", Query{Text: "john"}},
			{"group-first-page", Query{Group: all}},
			{"group-letter", Query{Group: all, Text: "b"}},
			{"group-no-match", Query{Group: all, Text: "zzzzzz"}},
		} {
			b.Run(fmt.Sprintf("%d/%s", size, tt.name), func(b *testing.B) {
				b.ReportAllocs()
				q := tt.query
				q.Limit = 50
				for b.Loop() {
					q.Budget = NewBudget(b.Context())
					if _, err := s.Search(q); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// BenchmarkIndexes measures what changes pay for the indexes.
func BenchmarkIndexes(b *testing.B) {
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	for _, size := range benchmarkSizes {
		staff := staffOf(size)
		plan, err := New(home, true).Plan(staff)
		if err != nil {
			b.Fatal(err)
		}
		b.Run(fmt.Sprintf("%d/load", size), func(b *testing.B) {
			b.ReportAllocs()
			var s *Snapshot
			before := heap()
			for b.Loop() {
				s = New(home, true).Merge(plan.Records)
			}
			b.ReportMetric((heap()-before)/float64(s.Counts().People), "heap-B/person")
			runtime.KeepAlive(s)
		})
		b.Run(fmt.Sprintf("%d/rename", size), func(b *testing.B) {
			b.ReportAllocs()
			for n := 0; b.Loop(); n++ {
				p := staff.People[n%size]
				p.DisplayName = staff.People[(n+1)%size].DisplayName
				apply(b, plan.Result, Change{People: []Person{p}})
			}
		})
	}
}
