package explain

import (
	"cmp"
	"slices"
	"time"

	"rollcall/actors/online"
	"rollcall/presence"
)

// deviceEnd says where a device was connected, and why it stopped renewing its session.
type deviceEnd struct {
	cause online.Cause
	node  string    // the node's name; empty if unknown
	at    time.Time // when the device became absent; zero if unknown
}

// text returns a phrase such as "after its token expired". The cause must be known.
func (d deviceEnd) text() string { return "after " + d.cause.Text(d.node) }

// deviceEnd returns what the snapshot is says about the session k, completed from the first n history entries. An entry
// lacks the node if its owner has not heard from the device's gateway, and lacks the cause once the session has ended.
func (b *builder) deviceEnd(k presence.Key, is *snapshot, n int) (d deviceEnd) {
	var node string
	wasLive := false
	for i := n; i >= 0 && (node == "" || !wasLive); i-- {
		s := is
		if i < n {
			s = b.history[i]
		}
		e, known := s.record.Get(k)
		if wasLive && e.Value == nil {
			break // older entries are about an earlier session of the device
		}
		if m := s.ending(k); m != nil && !wasLive && d.cause == online.UnknownCause {
			d.cause, d.at, node = online.CauseFromWire(m.Cause), timeOf(m.At), cmp.Or(m.Node, node)
		}
		node, wasLive = cmp.Or(node, s.gateway(k)), known && e.Value != nil
	}
	if node != "" {
		d.node = b.NodeName(node)
	}
	return d
}

// absence is like deviceEnd for a session that is still live at the requested time. The history has the cause only at
// the session's end, so for a past time it looks ahead.
func (b *builder) absence(e presence.Element) deviceEnd {
	d := b.deviceEnd(e.Key, b.moment, b.before)
	if b.At.IsZero() || d.cause != online.UnknownCause {
		return d
	}
	later := append(slices.Clip(b.history[b.before:]), b.present)
	i := slices.IndexFunc(later, func(s *snapshot) bool { return s.ending(e.Key) != nil })
	if i < 0 {
		return d
	}
	if end := b.deviceEnd(e.Key, later[i], b.before+i); !end.at.IsZero() && !end.at.After(b.At) {
		return end
	}
	return d
}

// lostCause describes the end of a device's lease. session has the device's last value, and is is the snapshot after
// the first n history entries. The text without a known cause is unexplained.
func (b *builder) lostCause(session presence.Element, is *snapshot, n int, unexplained func(node string) string) cause {
	d := b.deviceEnd(session.Key, is, n)
	if d.cause == online.UnknownCause {
		return cause{kind: "lost", text: sourceName(session) + " " + unexplained(d.node)}
	}
	return cause{kind: "lost", text: sourceName(session) + " goes offline " + d.text(), ending: d.cause}
}

// lockedOut reports whether e is what a lock-out has left of a device in the background, which looks like a sign-out.
// is is the snapshot after the first n history entries.
func (b *builder) lockedOut(e presence.Element, is *snapshot, n int) bool {
	if e.Value != nil || sourceKind(e.Key) != "device" {
		return false
	}
	cause := b.deviceEnd(e.Key, is, n).cause
	return cause == online.Revoked || cause == online.Deactivated
}

// endText says how a source has ended by the requested time.
func (b *builder) endText(e presence.Element) (string, online.Cause) {
	switch s, _ := e.Value.(presence.Session); {
	case s.Leased, e.Value == nil && leaseEnded(e), b.lockedOut(e, b.moment, b.before):
		if d := b.deviceEnd(e.Key, b.moment, b.before); d.cause != online.UnknownCause {
			return "went offline " + d.text(), d.cause
		}
		return "lost its connection", online.UnknownCause
	case e.Value != nil:
		return "expired", online.UnknownCause
	case sourceKind(e.Key) == "device":
		return "signed out", online.UnknownCause
	}
	return "was cleared", online.UnknownCause
}
