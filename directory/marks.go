package directory

import (
	"slices"
	"strings"
	"unicode"
)

// mark is a property of an entry by which a block indexes it.
type mark uint16

// An entry bears each mark before markHashed exactly if it has that property. The others are a Bloom filter of its letters.
const (
	markInactive mark = iota
	markDeleted
	markSource                                // plus the source, or plus 0 for one of a newer release
	markInitial = markSource + mark(LDAP) + 1 // plus the index in initials with which a word begins
	markHashed  = markInitial + mark(len(initials))
	markCount   = 540 // with these, a block fills one of the allocator's sizes
)

const initials = "abcdefghijklmnopqrstuvwxyz0123456789"

func sourceMark(s Source) mark {
	if s > LDAP {
		return markSource
	}
	return markSource + mark(s)
}

func (e *entry) appendMarks(marks []mark) []mark {
	marks = append(marks, sourceMark(e.source))
	if e.inactive {
		marks = append(marks, markInactive)
	}
	if e.isLockOut() {
		marks = append(marks, markDeleted)
	}
	marks = appendTextMarks(marks, e.part(partWords), " ")
	return appendTextMarks(marks, string(appendDigits(make([]byte, 0, 32), e.part(partPhone))))
}

const (
	anyLetter = '\x00'              // in the text of a sieve, it stands for one letter
	anywhere  = -1                  // the place of a letter in a word whose beginning is unknown
	placed    = unicode.MaxRune + 1 // is added to a place, so that it hashes unlike any letter
)

// appendTextMarks appends the marks that an entry bears if its words contain the concatenation of parts. Each pair and
// triple of adjacent letters has a mark, and each letter one for its place in the word. No mark spans more, so a
// typo spoils only those beside it.
func appendTextMarks(marks []mark, parts ...string) []mark {
	place, second, first := anywhere, anyLetter, anyLetter // first is the letter before r, and second the one before that
	for _, part := range parts {
		for _, r := range part {
			switch {
			case r == anyLetter:
			case r == ' ':
				// Only a search for a short word with a typo asks where a word ends.
				if place > 0 && place <= minTypo+1 && first != anyLetter {
					marks = append(marks, hashedMark(placed+rune(place), first, r))
				}
				place, second, first = 0, anyLetter, r
				continue
			case place == 0:
				marks = append(marks, initialMark(r))
			default:
				if place != anywhere {
					marks = append(marks, hashedMark(placed+rune(place), anyLetter, r))
				}
				if first != anyLetter {
					marks = append(marks, hashedMark(anyLetter, first, r))
				}
				if first != anyLetter && second != anyLetter {
					marks = append(marks, hashedMark(second, first, r))
				}
			}
			second, first = first, r
			if place != anywhere {
				place++
			}
		}
	}
	return marks
}

func initialMark(r rune) mark {
	if i := strings.IndexRune(initials, r); i >= 0 {
		return markInitial + mark(i)
	}
	return hashedMark(placed, anyLetter, r)
}

func hashedMark(a, b, c rune) mark {
	const golden = 0x9e3779b97f4a7c15
	hash := (uint64(a)<<42 | uint64(b)<<21 | uint64(c)) * golden
	hash = (hash ^ hash>>32) * golden
	return markHashed + mark(hash>>32*uint64(markCount-markHashed)>>32)
}

// sieve is a condition on marks. It passes all entries that match a search, and few others. The zero value passes all.
type sieve struct {
	marks   []mark    // an entry must bear all of them
	choices [][]sieve // and pass one sieve of each choice
}

// pass returns those of the given entries that pass s. It adds its work to steps.
func (s *sieve) pass(b *block, in slots, steps *int) slots {
	for _, m := range s.marks {
		if in == 0 {
			return 0
		}
		in &= b.marked[m]
		*steps += markSteps
	}
	for _, choice := range s.choices {
		var passed slots
		for i := 0; i < len(choice) && passed != in; i++ {
			passed |= choice[i].pass(b, in, steps)
		}
		in = passed
	}
	return in
}

// maxSieved is the number of letters of a word that a sieve looks at.
const maxSieved = 16

func sievedPart(word string) []rune {
	letters := make([]rune, 0, maxSieved)
	for _, r := range word {
		if len(letters) == maxSieved {
			break
		}
		letters = append(letters, r)
	}
	return letters
}

func (p pattern) sieve() (s sieve) {
	for _, prefix := range p.prefixes {
		s.marks = appendTextMarks(s.marks, string(sievedPart(prefix)))
	}
	return s
}

// hasOnlyInitials reports whether all entries that pass the sieve of p match it.
func (p pattern) hasOnlyInitials() bool {
	return !slices.ContainsFunc(p.prefixes, func(prefix string) bool { return len(prefix) != 2 || initialMark(rune(prefix[1])) >= markHashed })
}

func (l *looseSearch) sieve() sieve {
	if l.number != nil {
		// The digits before these may be a code that the entry's number lacks.
		return sieve{marks: appendTextMarks(nil, string(l.number[max(0, len(l.number)-fullNumber):]))}
	}
	spellings := make([]sieve, len(l.spellings))
	for i, words := range l.spellings {
		for _, w := range words {
			spellings[i].choices = append(spellings[i].choices, w.sieves())
		}
	}
	return sieve{choices: [][]sieve{spellings}}
}

// sieves returns the sieves of which an entry that has w passes one.
func (w *looseWord) sieves() []sieve {
	letters := sievedPart(w.text)
	all := []sieve{{marks: appendTextMarks(nil, string(letters))}}
	if w.doubled != "" {
		all = append(all, sieve{marks: appendTextMarks(nil, w.doubled)})
	}
	if !w.typo {
		return all
	}
	if w.short {
		letters = append(letters, ' ')
	}
	return append(all, typoSieves(" ", letters)...)
}

// typoSieves returns the sieves for an entry that is known to have the text right, and goes on with typed but for
// one typo as in beginsNearly.
func typoSieves(right string, typed []rune) []sieve {
	if len(typed) == 1 {
		return []sieve{{}} // whatever follows is at most a wrong last letter
	}
	known := len(appendTextMarks(nil, right))
	goesOn := func(head, tail string) sieve {
		return sieve{marks: appendTextMarks(make([]mark, 0, 2*maxSieved+2), right, head, tail)[known:]}
	}
	first, rest := string(typed[0]), string(typed[1:])
	later := goesOn(first, "")
	later.choices = [][]sieve{typoSieves(right+first, typed[1:])}
	return []sieve{
		later,
		goesOn("", rest), // an extra letter
		goesOn(string(typed[1])+first, string(typed[2:])), // two swapped ones
		goesOn(string(anyLetter), rest),                   // a wrong one
		goesOn(string(anyLetter), first+rest),             // a missing one
		goesOn(" ", rest),                                 // a letter in place of a space
		goesOn(" ", first+rest),                           // a missing space
	}
}
