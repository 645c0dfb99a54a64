package explain

import (
	"math"
	"slices"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// findMoment loads the sources, the policy and the block that applied at the requested time.
func (b *builder) findMoment() error {
	now := b.present.at
	switch {
	case b.At.After(now.Add(presence.MaxAhead)):
		return messages.ErrBadRequest.With("at: " + b.clock(b.At) + " has not come yet, it is " + b.clock(now))
	case b.At.IsZero() || !b.At.Before(now):
		b.At, b.moment, b.before = time.Time{}, b.present.movedTo(now), len(b.history)
	case b.policy.History == 0:
		return messages.ErrBadRequest.With("at: the tenant's policy turns the history off")
	case b.At.Before(b.start):
		return messages.ErrBadRequest.With("at: the tenant keeps the history for " + spanText(b.policy.History) + ", since " + b.clock(b.start))
	case b.present.withheld():
		// The answer is the same whether the user has withdrawn a consent or has never given one.
		return messages.ErrBadRequest.With("at: the past is hidden, because the organisation shows only people who have agreed, and the user has not")
	default:
		if err := b.findPast(); err != nil {
			return err
		}
	}
	b.policy, b.blocked = b.policyThen(b.User.Tenant), b.blockedThen()
	return nil
}

func (b *builder) findPast() error {
	for b.before < len(b.history) && !b.history[b.before].at.After(b.At) {
		b.before++
	}
	switch {
	case b.before > 0:
		b.moment = b.history[b.before-1].heldUntil(b.At)
		if b.gapBefore(b.before) {
			b.report.MayBeOld("changes after " + b.clock(b.history[b.before-1].at) + " are missing in the history")
		}
	case max(b.present.version, b.present.record.Newest()).Millis() <= b.At.UnixMilli(): // nothing has changed since
		b.moment = b.present.heldUntil(b.At)
		b.moment.rules.OptIn = b.policyThen(b.User.Tenant).Rules.OptIn
	case len(b.history) == 0:
		return messages.ErrBadRequest.With("at: nothing is recorded of this user")
	case b.history[0].previous == 0: // before the first publish
		b.moment = &snapshot{at: b.At, rules: presence.Rules{OptIn: b.policyThen(b.User.Tenant).Rules.OptIn}}
	default:
		return messages.ErrBadRequest.With("at: what is recorded of this user begins at " + b.history[0].at.In(b.Zone).Format(time.DateTime))
	}
	return nil
}

// gapBefore reports whether the history lacks a change directly before entry i. i == len(b.history) stands for the
// present.
func (b *builder) gapBefore(i int) bool {
	previous := b.present.version
	if i < len(b.history) {
		previous = b.history[i].previous
	}
	return i > 0 && previous > b.history[i-1].version
}

func (b *builder) policyThen(t presence.TenantID) presence.Policy {
	for _, p := range slices.Backward(b.policies[t]) {
		if b.At.IsZero() || p.Version.Millis() <= b.At.UnixMilli() {
			return p
		}
	}
	const assumed = "No policy is recorded for that time: the default is assumed."
	if len(b.policies) > 1 && !slices.Contains(b.report.Warnings, assumed) {
		b.warn(assumed)
	}
	return presence.DefaultPolicy(t)
}

// blockedThen reports whether the user had blocked the viewer at the requested time. It uses the last change of the
// block before that time or, if there is none, the opposite of the first change after it.
func (b *builder) blockedThen() bool {
	key := presence.BlockKey(b.Viewer)
	block, known := b.present.record.Get(key)
	if b.At.IsZero() || known && block.Stamp.Version.Millis() <= b.At.UnixMilli() {
		return block.Value != nil
	}
	for i, s := range slices.Backward(b.history) {
		if e, ok := s.record.Get(key); ok && i < b.before {
			return e.Value != nil
		} else if ok {
			block, known = e, true
		}
	}
	return known && block.Value == nil
}

// since returns the index of the history entry at which the given status began, or -1. exact is false if the status may
// have begun earlier.
func (b *builder) since(state presence.State) (first int, exact bool) {
	first = -1
	for i := b.before - 1; i >= 0 && !b.gapBefore(i+1); i-- {
		if !sameStatus(b.history[i].state, state) {
			return first, true
		}
		first = i
	}
	return first, first == 0 && b.history[0].previous == 0
}

// shortLease is a lower bound on the remaining lease of a connected device. A session with less time left has lost its
// connection.
const shortLease = 20 * time.Second

// connected reports whether e is the session of a connected device, whose lease will be renewed.
func (b *builder) connected(e presence.Element) bool {
	s, ok := e.Value.(presence.Session)
	return ok && s.Leased && (!b.At.IsZero() || timeOf(e.Expires).Sub(b.moment.at) > min(b.policy.Grace, shortLease))
}

// next returns the change that followed the requested time, or nil. For the present, it predicts the next change,
// assuming that devices stay connected and nothing is published.
func (b *builder) next(state presence.State) *Change {
	if !b.At.IsZero() {
		for _, c := range b.report.History.Entries {
			differs := c.Availability != state.Availability.String() || c.Activity != state.Activity.OrPlain(state.Availability).String()
			if len(b.If) == 0 && c.At.After(b.At) && differs && c.Availability != presence.PresenceUnknown.String() {
				return &c
			}
		}
		return nil
	}
	from := b.moment.movedTo(b.moment.at)
	from.state = state
	for _, e := range b.moment.record.Kind(presence.KindSession) {
		if b.connected(e) {
			from.record.GraceLease(e.Key, math.MaxInt64)
		}
	}
	for {
		_, at := presence.AggregateAfter(&from.record, from.at, from.rules, from.state)
		if at.IsZero() {
			return nil
		}
		to := from.movedTo(at)
		if to.state = to.explain().State; to.state.Visible(state) {
			c := newChange(to, b.causesByTime(from.movedTo(at.Add(-time.Millisecond)), to, b.before))
			return &c
		}
		from = to
	}
}

// snapshot holds a user's sources and state at one point in time.
type snapshot struct {
	record            presence.Record
	changed           []presence.Element
	at                time.Time
	rules             presence.Rules
	state             presence.State
	version, previous presence.Version
	message           *messages.Sources
}

func newSnapshot(m *messages.Sources, home *time.Location) *snapshot {
	s := &snapshot{
		at: timeOf(m.At), state: messages.ToState(m.State), version: presence.Version(m.Version), previous: presence.Version(m.Previous), message: m,
		rules: presence.Rules{
			IdleAfter: time.Duration(m.IdleAfterMs) * time.Millisecond, AwayAfter: time.Duration(m.AwayAfterMs) * time.Millisecond, Unseen: m.Unseen,
			OptIn: m.OptIn, WithoutDevice: m.WithoutDevice,
		},
	}
	s.record.Zone = home
	for i, x := range m.Elements {
		e, err := messages.ToElement(x)
		if err != nil {
			continue // skip a kind of element that only a later release knows
		}
		s.record.Merge(e)
		if i < int(m.Changed) {
			s.changed = append(s.changed, e)
		}
	}
	return s
}

// timeOf converts Unix milliseconds to a time, clamped to the years that JSON can encode. 0 gives the zero time.
func timeOf(ms int64) time.Time {
	const endOf9999 = 253402300799999
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(min(max(ms, 0), endOf9999)).UTC()
}

// withheld reports whether the user is shown to nobody for lack of consent.
func (s *snapshot) withheld() bool { return s.record.Withheld(s.rules) }

func (s *snapshot) explain() presence.Explanation {
	return presence.Explain(&s.record, s.at, s.rules, s.state)
}

// gateway returns the id of the node to which the device with key k was connected, or "" if that is unknown.
func (s *snapshot) gateway(k presence.Key) string {
	i := slices.IndexFunc(s.message.GetElements(), func(e *messages.Element) bool { return e.Key == string(k) })
	if i < 0 || i >= len(s.message.Gateways) {
		return ""
	}
	return s.message.Gateways[i]
}

// ending returns why the device with key k was absent, or nil if it was present or the cause is not recorded.
func (s *snapshot) ending(k presence.Key) *messages.Ending {
	for _, e := range s.message.GetEndings() {
		if presence.SessionKey(e.Endpoint) == k {
			return e
		}
	}
	return nil
}

func (s *snapshot) movedTo(at time.Time) *snapshot {
	moved := *s
	moved.record, moved.at, moved.changed = s.record.Clone(), at, nil
	return &moved
}

// heldUntil returns the history entry s advanced to the time at, which must be before the next entry. The history
// records when leases and activity end, but not their renewals, so heldUntil extends them. If the advanced sources no
// longer give the recorded status, it returns the entry at its original time.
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
