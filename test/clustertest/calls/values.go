package calls

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"rollcall/presence"
)

// maker generates random calls from one seed.
type maker struct {
	*rand.Rand
	users int
	room  int // bytes available for a list in one message
}

type object map[string]any

func names[T interface {
	~uint8
	String() string
}]() (all []string) {
	for i := range 256 {
		s := T(i).String()
		switch valid := !strings.HasPrefix(strings.ToLower(s), "invalid"); {
		case valid:
			all = append(all, s)
		case i > 0:
			return all
		}
	}
	return all
}

type pair struct{ availability, activity string }

// pairs returns all pairs that legal accepts.
func pairs(legal func(presence.Availability, presence.Activity) error) (all []pair) {
	for i, a := range names[presence.Availability]() {
		for j, act := range names[presence.Activity]() {
			if legal(presence.Availability(i), presence.Activity(j)) == nil {
				all = append(all, pair{a, act})
			}
		}
	}
	return all
}

func pick[T any](m *maker, list []T) T { return list[m.IntN(len(list))] }

// often returns true with a probability of ofTen in ten.
func (m *maker) often(ofTen int) bool { return m.IntN(10) < ofTen }

// size returns the minimum, the maximum, or a random number between them.
func (m *maker) size(least, most int) int {
	switch m.IntN(4) {
	case 0:
		return least
	case 1:
		return most
	}
	return least + m.IntN(most-least+1)
}

// word returns an enumeration's name in one of the spellings that nodes accept.
func (m *maker) word(name string) string {
	switch m.IntN(4) {
	case 0:
		return strings.ToLower(name)
	case 1:
		return strings.ToLower(name[:1]) + name[1:]
	}
	return name
}

// odd holds characters that often expose bugs, alone or in combination.
var odd = []rune("aZ09 \"\\<>&'/%{}éß\u00a0א字\u0301\u200d\u200b\ufeff\ufffd😀\U0010fffd\n\r\t\v\u2028")

// text returns random text that legal accepts, with at most the given numbers of runes and bytes.
func (m *maker) text(runes, bytes int, legal func(string) bool) string {
	only := rune(0)
	if m.often(3) {
		only = pick(m, odd)
	}
	var b strings.Builder
	for range m.size(1, runes) {
		c := only
		if c == 0 {
			c = pick(m, odd)
		}
		if b.Len()+len(string(c)) > bytes {
			break
		}
		if legal(string(c)) {
			b.WriteRune(c)
		}
	}
	if s := b.String(); s != "" && legal(s) {
		return s
	}
	return "x"
}

func legalNote(s string) bool { return presence.CheckNote(s) == nil }

// legalPlace reports whether s is a valid place id, which must be a single line.
func legalPlace(s string) bool {
	return presence.Element{Key: presence.LocationKey(presence.Manual), Value: presence.Location{PlaceID: s}}.Check() == nil
}

const (
	idText       = "azAZ09:._@+-"
	endpointText = "azAZ09:._-"
)

// id returns a random string over the given alphabet, of at least one and at most the given number of characters.
func (m *maker) id(most int, of string) string {
	b := make([]byte, m.size(1, most))
	for i := range b {
		b[i] = of[m.IntN(len(of))]
	}
	return string(b)
}

// lasting returns a random duration in one of the accepted formats.
func (m *maker) lasting(least, most time.Duration) string {
	d := time.Duration(m.size(int(least/time.Second), int(most/time.Second))) * time.Second
	if m.often(3) {
		return fmt.Sprintf("PT%dS", d/time.Second)
	}
	return presence.FormatDuration(d)
}

// Times far from the present, so that nothing starts or expires while a plan runs.
var (
	past   = []string{"0001-01-01T00:00:00Z", "1969-12-31T23:59:59.999Z", "2001-02-03T04:05:06+14:00", "2020-02-29T12:00:00Z"}
	future = []string{"2090-01-01T00:00:00Z", "9999-12-31T23:59:59.999Z"}
)

// somebody returns a random valid user to watch or read.
func (m *maker) somebody() string {
	switch m.IntN(8) {
	case 0:
		return TenantID(1+m.IntN(5)) + "/" + MRI(m.IntN(m.users))
	case 1:
		return strings.ToUpper(MRI(m.IntN(m.users)))
	case 2:
		return pick(m, []string{"4:+4930123456", "19:meeting_x@thread.v2", "28:bot", "8:a", "48:notes"})
	case 3:
		return "8:live:" + m.id(128-len("8:live:"), idText)
	}
	return MRI(m.IntN(m.users))
}

// people returns a random number of users within the given bounds, limited to what fits in one message.
func (m *maker) people(least, most int) []string {
	list := []string{}
	bytes := m.room
	for range m.size(least, most) {
		name := m.somebody()
		if bytes -= len(name) + 3; bytes < 0 {
			break
		}
		list = append(list, name)
	}
	return list
}
