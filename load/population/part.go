package population

import (
	"fmt"
	"iter"
	"strconv"
	"strings"
)

// Part is one machine's share of a test. The zero value is the whole test.
type Part struct {
	Number int `json:"number"` // from 1
	Of     int `json:"of"`
}

// MaxParts is how many machines may share a test.
const MaxParts = 1000

// ParsePart reads 2/5.
func ParsePart(text string) (Part, error) {
	number, of, _ := strings.Cut(text, "/")
	var p Part
	p.Number, _ = strconv.Atoi(strings.TrimSpace(number)) // 0 is refused below
	p.Of, _ = strconv.Atoi(strings.TrimSpace(of))
	if !p.Valid() {
		return Part{}, fmt.Errorf("%q is no part as 2/5, the second of five; there are %d at most", text, MaxParts)
	}
	return p, nil
}

// Valid is whether it names one of a number of parts.
func (p Part) Valid() bool { return p.Number >= 1 && p.Number <= p.Of && p.Of <= MaxParts }

func (p Part) String() string { return fmt.Sprintf("%d/%d", p.Number, p.Of) }

// Range is the part's share of n things, by their indices.
func (p Part) Range(n int) (from, to int) {
	if p.Of == 0 {
		return 0, n
	}
	return n * (p.Number - 1) / p.Of, n * p.Number / p.Of
}

// Split gives the same people with the devices and events of one part alone. People are
// dealt out at random, so that the pairs within a part are a fair sample of all pairs.
func (p *People) Split(part Part) *People {
	if part.Of == 0 {
		return p
	}
	q := *p
	q.Part, q.whole, q.Devices, q.First = part, p, nil, make([]int32, len(p.First))
	first, end := part.Range(p.Config.Users)
	for u, lot := range source(p.Seed, streamParts).Perm(p.Config.Users) {
		q.First[u] = int32(len(q.Devices))
		if lot >= first && lot < end {
			from, to := p.Of(int32(u))
			q.Devices = append(q.Devices, p.Devices[from:to]...)
		}
	}
	return &q
}

// Whole are the people of all parts.
func (p *People) Whole() *People {
	if p.whole == nil {
		return p
	}
	return p.whole
}

// Plays is whether a user's devices are in this part.
func (p *People) Plays(user int32) bool {
	if p.whole == nil {
		return true
	}
	from, to := p.Of(user)
	return from < to
}

// played leaves out the events of other parts.
func (p *People) played(events iter.Seq[Event]) iter.Seq[Event] {
	return func(yield func(Event) bool) {
		for e := range events {
			if p.Plays(e.User) && !yield(e) {
				return
			}
		}
	}
}

// Absent are the numbers of this part's users who are stored and do not come.
func (p *People) Absent() (from, to int) {
	from, to = p.Part.Range(max(p.Config.Stored-p.Config.Users, 0))
	return p.Config.Users + from, p.Config.Users + to
}
