package explain

import (
	"slices"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// snapshot is a user's sources at one moment.
type snapshot struct {
	record            presence.Record
	changed           []presence.Element
	at                time.Time
	rules             presence.Rules
	state             presence.State
	version, previous presence.Version
	message           *messages.Sources
}

func newSnapshot(m *messages.Sources) *snapshot {
	s := &snapshot{
		at: timeOf(m.At), state: messages.ToState(m.State), version: presence.Version(m.Version), previous: presence.Version(m.Previous), message: m,
		rules: presence.Rules{
			IdleAfter: time.Duration(m.IdleAfterMs) * time.Millisecond, AwayAfter: time.Duration(m.AwayAfterMs) * time.Millisecond, Unseen: m.Unseen,
		},
	}
	for i, x := range m.Elements {
		e, err := messages.ToElement(x)
		if err != nil {
			continue // a kind of a later release
		}
		s.record.Merge(e)
		if i < int(m.Changed) {
			s.changed = append(s.changed, e)
		}
	}
	return s
}

// timeOf keeps within the years that JSON can say; 0 is the zero time.
func timeOf(ms int64) time.Time {
	const endOf9999 = 253402300799999
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(min(max(ms, 0), endOf9999)).UTC()
}

func (s *snapshot) explain() presence.Explanation {
	return presence.Explain(&s.record, s.at, s.rules, s.state)
}

// gateway is the id of the node that a device is connected to, if that is known.
func (s *snapshot) gateway(k presence.Key) string {
	i := slices.IndexFunc(s.message.GetElements(), func(e *messages.Element) bool { return e.Key == string(k) })
	if i < 0 || i >= len(s.message.Gateways) {
		return ""
	}
	return s.message.Gateways[i]
}

func (s *snapshot) movedTo(at time.Time) *snapshot {
	moved := *s
	moved.record, moved.at, moved.changed = s.record.Clone(), at, nil
	return &moved
}

// heldUntil is an entry of the history at a moment before the next one. Leases and activity are
// not recorded while they go on, but their end would have been. Where the sources alone no longer
// give the recorded state, the entry stays at its own time.
func (s *snapshot) heldUntil(at time.Time) *snapshot {
	later := s.movedTo(at)
	later.record.GraceLeases(at.UnixMilli() + 1)
	later.record.GraceActivity(s.state, at, at.UnixMilli()+1, s.rules.IdleAfter)
	if sameStatus(later.explain().State, s.state) {
		return later
	}
	return s.movedTo(s.at)
}

func sameStatus(a, b presence.State) bool {
	return a.Availability == b.Availability && a.Activity == b.Activity
}
