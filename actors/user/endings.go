package user

import (
	"slices"
	"time"

	"rollcall/actors/online"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/presence"
)

// endedSession is a session that this owner has ended. The history needs its cause, and a client that returns with the
// same state inherits its last activity.
type endedSession struct {
	presence.Session
	key    presence.Key
	stamp  presence.Stamp   // of its tombstone
	ending *messages.Ending // nil if the cause is unknown
}

// judge applies the end of an inquiry to a session. It returns the tombstone to store if that ends the session.
func (s *sessions) judge(k presence.Key, asked online.Asked, now time.Time) []presence.Element {
	one := s.of(k)
	next, effects := s.apply(one, asked, now)
	if effects.Store == online.StoreNothing {
		return nil
	}
	s.noteEnd(endedSession{one.Device, k, next.Stamp(), s.ending(one, now)})
	return []presence.Element{next.Element()}
}

func (s *sessions) noteEnd(end endedSession) {
	if s.ended == nil {
		s.ended = &[]endedSession{}
	}
	others := slices.DeleteFunc(*s.ended, func(x endedSession) bool { return x.key == end.key })
	kept := others[max(len(others)+1-maxDevices, 0):]
	*s.ended = append(kept, end)
}

func (s *sessions) lastEnded(k presence.Key) (last endedSession) {
	if s.ended != nil {
		if i := slices.IndexFunc(*s.ended, func(x endedSession) bool { return x.key == k }); i >= 0 {
			return (*s.ended)[i]
		}
	}
	return last
}

// lastUsed returns the last activity of the ended session with the key k if that had the state of v, and otherwise 0.
func (s *sessions) lastUsed(k presence.Key, v presence.Session) int64 {
	if last := s.lastEnded(k); last.Availability == v.Availability && last.Activity == v.Activity {
		return last.LastActive
	}
	return 0
}

// ending returns why the device of a session or tombstone is absent, or nil.
func (s *sessions) ending(one online.Session, now time.Time) *messages.Ending {
	// The tombstone that a lock-out leaves of a device in the background has the form of a sign-out.
	if last := s.lastEnded(one.Key); one.State == online.Ended || one.State == online.SignedOut && one.Stamp() == last.stamp {
		return last.ending
	}
	word, f := one.Statement(), s.factsOf(one, now)
	cause, at := uint32(word.Cause), time.UnixMicro(word.At).UnixMilli()
	if cause == 0 && f.GatewayLost != 0 {
		cause, at = uint32(online.NodeLost), f.GatewayLost
	}
	if cause == 0 {
		return nil
	}
	_, endpoint := one.Key.Split()
	return &messages.Ending{Endpoint: endpoint, Cause: cause, Node: topology.NodeOf(word.Gateway), At: max(at-f.Lead, 0)}
}

// handOver adds to a handoff why devices are absent, and since when their gateways are lost.
func (s *sessions) handOver(m *messages.Adopt, now time.Time) {
	for one := range s.open() {
		if end := s.ending(one, now); end != nil {
			m.Endings = append(m.Endings, end)
		}
		f := s.factsOf(one, now)
		if f.GatewayLost == 0 {
			continue
		}
		if m.LostGateways == nil {
			m.LostGateways = map[string]int64{}
			m.SilentGateways = map[string]int64{}
		}
		m.LostGateways[one.Statement().Gateway] = f.GatewayLost
		m.SilentGateways[one.Statement().Gateway] = f.GatewaySilent
	}
}

// sessionAnswer returns an answer that tells an endpoint of its device's session.
func (r *record) sessionAnswer(endpoint string) *messages.Subscribed {
	e, _ := r.Get(presence.SessionKey(endpoint))
	s := online.Decode(e)
	return &messages.Subscribed{
		Session: s.State.IsOpen(), AsleepUntil: s.AsleepUntil(), SessionLost: s.State == online.Ended || s.State == online.Unattached,
	}
}
