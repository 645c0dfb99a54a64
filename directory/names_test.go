package directory

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"rollcall/presence"
)

// randomWord has few letters, so that words are often alike.
func randomWord(r *rand.Rand) string {
	letters := []rune("aabbcdeflnü1к田")
	word := make([]rune, []int{1, 2, 3, 3, 4, 4, 5, 7, maxSieved + 2}[r.IntN(9)])
	for i := range word {
		word[i] = letters[r.IntN(len(letters))]
	}
	return string(word)
}

// randomChange writes or deletes up to size people, and puts them into a large and a small group.
func randomChange(r *rand.Rand, size int) Change {
	large, small := group("large"), group("small")
	c := Change{Groups: []Group{large, small}, Members: []Members{{Group: large.ID}, {Group: small.ID}}}
	deleted := []int{0, 10, 90}[r.IntN(3)]
	for _, n := range r.Perm(size)[:1+r.IntN(size)] {
		switch share := r.IntN(100); {
		case share < deleted && n%8 == 0:
			c.Leavers = append(c.Leavers, id(n))
		case share < deleted:
			c.DeletePeople = append(c.DeletePeople, id(n))
		default:
			c.People = append(c.People, Person{
				User: id(n), DisplayName: randomWord(r) + " " + randomWord(r), Title: randomWord(r), Phone: fmt.Sprint("0", r.IntN(1e8)),
				Source: []Source{CSV, LDAP}[n%2], Inactive: r.IntN(8) == 0,
			})
			if n%3 > 0 {
				c.Members[0].Add = append(c.Members[0].Add, id(n))
			} else if n%5 == 0 {
				c.Members[1].Add = append(c.Members[1].Add, id(n))
			}
		}
	}
	return c
}

// randomText returns something that somebody may type to find e, often with a typo.
func randomText(r *rand.Rand, e *entry) string {
	words := []rune(e.part(partWords) + " ")
	switch r.IntN(8) {
	case 0:
		return ""
	case 1:
		return string([]rune(randomWord(r))[0])
	case 2:
		return randomWord(r) + " " + randomWord(r)
	case 3:
		return []string{"", "+49 "}[r.IntN(2)] + e.part(partPhone)[r.IntN(len(e.part(partPhone))+1):]
	case 4:
		words = words[r.IntN(len(words)):]
	}
	typed := words[:1+r.IntN(len(words))]
	at, other := r.IntN(len(typed)), []rune(randomWord(r))[0]
	switch r.IntN(5) {
	case 0:
		typed[at] = other
	case 1:
		typed = slices.Insert(typed, at, other)
	case 2:
		typed = slices.Delete(typed, at, at+1)
	case 3:
		typed[at], typed[max(at-1, 0)] = typed[max(at-1, 0)], typed[at]
	}
	return string(typed)
}

// everyEntry returns the entries in name order without using the list of names.
func everyEntry(s *Snapshot) (all []*entry) {
	for u := range s.users.All() {
		if u.shown() != nil {
			all = append(all, u.shown())
		}
	}
	slices.SortFunc(all, func(a, b *entry) int {
		return cmp.Or(strings.Compare(a.sortName(), b.sortName()), strings.Compare(a.mri(), b.mri()))
	})
	return all
}

// walk answers a query by reading every entry.
func walk(s *Snapshot, all []*entry, q Query, loose *looseSearch) (found []presence.UserID) {
	patterns, _ := patternsOf(q.Text, q.Or)
	for _, e := range all {
		u := s.id(e.mri())
		switch {
		case e.inactive && !q.Inactive, q.NoDeleted && s.Deleted(u), q.Source != 0 && e.source != q.Source:
		case q.Group != "" && !slices.Contains(s.GroupIDsOf(u), q.Group):
		case loose != nil && !loose.matches(e, nil):
		case slices.ContainsFunc(patterns, func(p pattern) bool { return p.matches(e.part(partWords), nil) }):
			found = append(found, u)
		}
	}
	return found
}

// checkPages compares all pages of a query with the plain walk.
func checkPages(t *rapid.T, s *Snapshot, all []*entry, q Query, loose *looseSearch) {
	want := walk(s, all, q, loose)
	var got []presence.UserID
	for rest := q; ; {
		page, err := s.scan(rest, loose)
		if err != nil || q.Count && page.Total != len(want) || page.Next != "" && len(page.Items) != q.Limit {
			t.Fatalf("%+v, %+v: %d of %d people, %v; want %d in all", rest, loose, len(page.Items), page.Total, err, len(want))
		}
		for _, p := range page.Items {
			got = append(got, p.User)
		}
		if page.Next == "" {
			break
		}
		rest.Cursor, rest.Offset = page.Next, 0
	}
	if want = want[min(q.Offset, len(want)):]; !slices.Equal(got, want) {
		t.Fatalf("%+v, %+v finds\n%v, want\n%v", q, loose, got, want)
	}
}

func TestQueriesAgainstThePlainWalk(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		size := rapid.SampledFrom([]int{5 * blockSize, blockSize + 1, 3}).Draw(t, "size")
		history := []*Snapshot{New(home, true)}
		for range 4 {
			// A change may begin at any earlier snapshot, and must leave the others alone.
			next, err := history[max(0, len(history)-1-r.IntN(3)/2)].Apply(randomChange(r, size))
			if err != nil {
				t.Fatal(err)
			}
			history = append(history, next)
		}
		for _, s := range history[1:] {
			all := everyEntry(s)
			if !slices.Equal(slices.Collect(s.names.all()), all) || s.names.blocks.Len() > max(1, len(all)/minBlock) {
				t.Fatalf("the list of %d names is wrong, or has too many blocks: %d", len(all), s.names.blocks.Len())
			}
			for range min(len(all), 12) {
				q := Query{
					Group: []string{"", "", group("large").ID, group("small").ID}[r.IntN(4)], Source: []Source{0, 0, 0, CSV, Claims}[r.IntN(5)],
					Inactive: r.IntN(2) == 0, NoDeleted: r.IntN(2) == 0, Count: r.IntN(4) > 0, Limit: 5 + r.IntN(90), Offset: r.IntN(3) / 2 * r.IntN(size),
				}
				text := randomText(r, all[r.IntN(len(all))])
				checkPages(t, s, all, q, newLooseSearch(text, r.IntN(3) > 0))
				q.Text = text
				if other, err := ParseSearch(randomWord(r)); err == nil && r.IntN(4) == 0 {
					q.Or = []*Search{other}
				}
				checkPages(t, s, all, q, nil)
			}
		}
	})
}

// Among many entries, a sieve that is too narrow is rarely noticed: other words supply the marks.
func TestSievesPassEveryMatch(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		p := Person{DisplayName: randomWord(r) + " " + randomWord(r), Phone: fmt.Sprint("0", r.IntN(1e8))}
		e, b := decodeEntry(id(0), EncodePerson(&p)), new(block)
		b.insert(e)
		text := randomText(r, e)
		loose := newLooseSearch(text, r.IntN(4) > 0)
		if s := loose.sieve(); loose.matches(e, nil) && s.pass(b, b.all(), new(int)) == 0 {
			t.Fatalf("%q does not find %q, %s", text, p.DisplayName, p.Phone)
		}
	}
}

func TestSearchesReadFewEntries(t *testing.T) {
	const size = 4000
	s := apply(t, New(home, true), staffOf(size))
	for _, q := range []Query{
		{}, {Offset: size - 10}, {Source: SCIM}, {Inactive: true, NoDeleted: true}, {Group: group("All").ID},
		{Text: "e"}, {Text: "bade"}, {Text: "adefi"}, {Text: "zzzzzz"}, {Text: "eqz"}, {Text: "030 1234567"},
	} {
		q.Limit, q.Budget = 10, NewBudget(t.Context())
		if _, err := s.Search(q); err != nil || q.Budget.Spent() > size*entrySteps/4 {
			t.Errorf("%+v takes %d steps for a person: %v", q, q.Budget.Spent()/size, err)
		}
	}
}
