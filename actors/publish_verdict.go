package actors

import (
	"slices"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// verdict is what becomes of a publish.
type verdict uint8

const (
	// applyPublish merges it into the record.
	applyPublish verdict = iota
	// repeatedPublish answers it without a change: it was applied before, or a later one of
	// its device was, or it renews a session at a gateway that the device has left.
	repeatedPublish
	// stalePublish refuses it: the device has said something newer of its session.
	stalePublish
	// unknownSession refuses it: its endpoint knows the session in a newer form than this
	// owner, as those who stored that may all have died. The endpoint publishes it again.
	unknownSession
	// restoreSession merges the session under the stamp that it was stored with before.
	restoreSession
)

// publishOrigin is what decides about a publish, as its endpoint says it. A publish that
// comes from no endpoint has no gateway.
type publishOrigin struct {
	gateway     string
	attached    int64  // unix ms: since when the device is connected there
	id          uint64 // rises with each publish of the device; 0: it has none
	receivedAt  int64  // unix ms: when the publish came to the gateway
	republished bool   // its endpoint says it again by itself
	onlyLeases  bool
	session     bool           // it changes the device's session
	stamp       presence.Stamp // of the session as the endpoint knows it; no version: it does not
}

// knownDevice is what the owner of a user knows of the device that a publish is of.
type knownDevice struct {
	gateway    string // empty: not known
	attached   int64  // unix ms: since when it is connected there, as far as it is known
	published  uint64 // id of the newest publish that was applied
	alive      bool   // it has a session that lives with its connection
	stamp      presence.Stamp
	receivedAt int64 // unix ms: when it spoke of its session last
}

// judge decides what becomes of a publish. delayed says that the publish may have waited
// in this process while that was stopped.
//
// Times of two gateways are compared only where one of them must be out of date, since
// their clocks may differ by presence.MaxAhead. A connection that is older than the
// device's present one by more than that is surely over: a gateway that hung has only just
// read what came on it.
func judge(p *publishOrigin, d *knownDevice, delayed bool) verdict {
	newer := p.stamp.Version != 0 && d.stamp.Compare(p.stamp) < 0 // the endpoint knows more
	switch {
	case applied(p, d), p.republished && d.alive && !newer:
		return repeatedPublish
	case !p.republished && stale(p, d, delayed):
		return stalePublish
	case !newer:
		return applyPublish
	case p.republished:
		return restoreSession
	}
	return unknownSession
}

// applied reports whether a publish, or one that makes it void, was applied already.
func applied(p *publishOrigin, d *knownDevice) bool {
	switch {
	case p.gateway == "" || d.gateway == "":
		return false
	case p.gateway == d.gateway:
		return p.id != 0 && p.id <= d.published
	}
	return p.onlyLeases && p.attached <= d.attached
}

// stale reports whether the device has said something newer of its session since.
func stale(p *publishOrigin, d *knownDevice, delayed bool) bool {
	if p.gateway == "" || !p.session || p.onlyLeases || !d.alive {
		return false
	}
	left := d.gateway != "" && d.gateway != p.gateway && p.attached <= d.attached
	if left && d.attached-p.attached > presence.MaxAhead.Milliseconds() {
		return true
	}
	return (left || delayed) && d.receivedAt > p.receivedAt
}

func originOf(m *messages.Publish) publishOrigin {
	key := string(presence.SessionKey(m.Device))
	return publishOrigin{
		gateway: m.Gateway, attached: m.Attached, id: m.Id, receivedAt: receivedAt(m).UnixMilli(), republished: m.Again,
		onlyLeases: onlyLeases(m), stamp: stampIn(m),
		session: slices.ContainsFunc(m.Mutations, func(x *messages.Mutation) bool { return x.GetElement().GetKey() == key }),
	}
}

// receivedAt is when a publish came to its gateway. The ids of an endpoint are times
// that rise.
func receivedAt(m *messages.Publish) time.Time {
	if m.Id != 0 {
		return time.UnixMicro(int64(m.Id))
	}
	return time.Unix(0, m.Received)
}

func stampIn(m *messages.Publish) presence.Stamp {
	return presence.Stamp{Version: presence.Version(m.Stamp), Node: m.StampNode}
}

func onlyLeases(m *messages.Publish) bool {
	return !slices.ContainsFunc(m.Mutations, func(x *messages.Mutation) bool {
		return presence.Op(x.GetOp()) != presence.Lease
	})
}

// judge decides what becomes of a publish by what is known of its device.
func (d *devices) judge(m *messages.Publish, now time.Time) verdict {
	u := d.user
	p, known := originOf(m), knownDevice{}
	if h := d.find(m.Device); h != nil {
		known.gateway, known.attached, known.published = h.gateway.name, h.attachedAt, h.lastPublish
	}
	e, _ := u.record.Get(presence.SessionKey(m.Device))
	s, ok := e.Value.(presence.Session)
	known.alive, known.stamp, known.receivedAt = ok && s.Leased && e.Live(now), e.Stamp, e.Said(u.rules().Rules.IdleAfter)
	return judge(&p, &known, u.delayed)
}
