package directory

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	enoughMatches = 100 // with this many exact matches, a search looks for no others
	minPart       = 3   // letters from which a word is found inside another
	minTypo       = 3   // letters from which a word may have a typo
	minNumber     = 2   // digits from which a text is searched as a phone number
	fullNumber    = 6   // digits from which a phone number is more than an extension

	looseCursor = "~" // begins a cursor that is past the exact matches
)

// Search is People for a text that somebody has typed. Unless there are many exact matches, they are followed by the
// people who have the words inside their own, or the digits in their phone number. If that finds nobody, each word may have
// a typo. These further matches end without an error where q.Budget does. q needs a Limit, and has no Or and no Offset.
func (s *Snapshot) Search(q Query) (Page[Person], error) {
	rest := q
	cursor, pastExact := strings.CutPrefix(q.Cursor, looseCursor)
	if rest.Text, rest.Cursor, rest.Count, q.Count = "", "", true, true; pastExact {
		q.Cursor, rest.Cursor = "", cursor
	}
	page, err := s.People(q)
	if pastExact {
		page.Items, page.Next = nil, ""
	}
	// A similar mail address is another person's.
	if err != nil || page.Total >= enoughMatches || len(Words(q.Text)) == 0 || strings.Contains(q.Text, "@") {
		return page, err
	}
	room := q.Limit - len(page.Items)
	rest.Limit = max(room, 1)
	more, err := s.scan(rest, newLooseSearch(q.Text, false))
	if typos := newLooseSearch(q.Text, true); err == nil && page.Total+more.Total == 0 && typos.number == nil {
		more, err = s.scan(rest, typos)
	}
	if errors.Is(err, ErrTooCostly) {
		if err = nil; len(more.Items) < rest.Limit {
			more.Next = "" // the next request would end at the same entry
		}
	}
	page.Total += more.Total
	if room > 0 {
		if page.Items = append(page.Items, more.Items...); more.Next != "" {
			page.Next = looseCursor + more.Next
		}
	} else if page.Next == "" && more.Total > 0 {
		page.Next = looseCursor
	}
	return page, err
}

// looseSearch matches the entries that are close to a text, but not those that match it exactly.
type looseSearch struct {
	exact     []pattern
	spellings [][]looseWord // an entry must have all words of one
	number    []byte        // the digits, if the text is a phone number; it then has no spellings
}

type looseWord struct {
	text    string // what an entry's words must contain
	typo    bool   // or one of them begins nearly as text does
	doubled string // or begins with this: a short word with its middle letter twice, as Anna for Ana
	short   bool   // it has just minTypo letters
}

// newLooseSearch takes a text that ParseSearch accepts.
func newLooseSearch(text string, typos bool) *looseSearch {
	l := &looseSearch{}
	l.exact, _ = patternsOf(text, nil)
	if digits := appendDigits(nil, Fold(text)); len(digits) >= minNumber && !strings.ContainsFunc(text, unicode.IsLetter) {
		l.number = withoutTrunkPrefix(digits)
		return l
	}
	for _, p := range l.exact {
		words := make([]looseWord, len(p.prefixes))
		for i, prefix := range p.prefixes {
			w, letters := &words[i], utf8.RuneCountInString(prefix)-1
			if w.text = prefix; letters >= minPart {
				w.text = prefix[1:]
			}
			if r := []rune(prefix); letters == minTypo && unicode.IsLetter(r[2]) {
				w.short, w.doubled = true, string(slices.Insert(r, 2, r[2]))
			}
			w.typo = typos && letters >= minTypo && !strings.ContainsFunc(prefix, unicode.IsDigit)
		}
		l.spellings = append(l.spellings, words)
	}
	return l
}

func (l *looseSearch) matches(e *entry, budget *Budget) bool {
	have := e.part(partWords)
	lacks := func(w looseWord) bool { return !w.in(have, budget) }
	found := slices.ContainsFunc(l.spellings, func(words []looseWord) bool { return !slices.ContainsFunc(words, lacks) }) ||
		l.number != nil && budget.Spend(entrySteps+len(e.part(partPhone))) && hasNumber(e.part(partPhone), l.number)
	return found && !slices.ContainsFunc(l.exact, func(p pattern) bool { return p.matches(have, budget) })
}

// in reports whether the result of searchText has w.
func (w *looseWord) in(words string, budget *Budget) bool {
	budget.Spend(textSteps + len(words))
	if found := strings.Contains(words, w.text) || w.doubled != "" && strings.Contains(words, w.doubled); found || !w.typo {
		return found
	}
	for i := range len(words) {
		if words[i] == ' ' && budget.Spend(textSteps) && w.nearlyBegins(words[i+1:]) {
			return true
		}
	}
	return false
}

// nearlyBegins reports whether words begin with w but for a typo. A short word must be whole, or it would fit nearly anybody.
func (w *looseWord) nearlyBegins(words string) bool {
	if w.short {
		first, _, _ := strings.Cut(words, " ")
		return len(first) <= len(w.text)+utf8.UTFMax && beginsNearly(first+" ", w.text+" ")
	}
	return beginsNearly(words, w.text)
}

// beginsNearly reports whether text begins with typed, except for one wrong, extra or missing character, or two swapped ones.
func beginsNearly(text, typed string) bool {
	for typed != "" {
		want, afterWant := cutRune(text)
		got, afterGot := cutRune(typed)
		if want == got {
			text, typed = afterWant, afterGot
			continue
		}
		return strings.HasPrefix(afterWant, afterGot) || strings.HasPrefix(text, afterGot) || strings.HasPrefix(afterWant, typed) ||
			strings.HasPrefix(afterWant, got) && strings.HasPrefix(afterGot, want) && strings.HasPrefix(afterWant[len(got):], afterGot[len(want):])
	}
	return true
}

func cutRune(text string) (first, rest string) {
	_, size := utf8.DecodeRuneInString(text)
	return text[:size], text[size:]
}

// appendDigits appends the digits of a phone number, without the optional zero of "+49 (0)30".
func appendDigits(b []byte, phone string) []byte {
	for i := 0; i < len(phone); i++ {
		if strings.HasPrefix(phone[i:], "(0)") {
			i++
		} else if '0' <= phone[i] && phone[i] <= '9' {
			b = append(b, phone[i])
		}
	}
	return b
}

// withoutTrunkPrefix removes the zeros that are dialled before an area or country code.
func withoutTrunkPrefix(digits []byte) []byte {
	if len(digits) < fullNumber {
		return digits
	}
	return bytes.TrimPrefix(bytes.TrimPrefix(digits, []byte("0")), []byte("0"))
}

// hasNumber reports whether typed is a part of phone, or all of it after a country or area code.
func hasNumber(phone string, typed []byte) bool {
	digits := appendDigits(make([]byte, 0, 32), phone)
	local := withoutTrunkPrefix(digits)
	return bytes.Contains(digits, typed) || len(local) >= fullNumber && bytes.HasSuffix(typed, local)
}
