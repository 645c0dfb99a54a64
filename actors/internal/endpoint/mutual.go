package endpoint

import (
	"slices"

	"rollcall/presence"
)

// mutualHiding is the state of an endpoint whose tenant has, or has had, mutual hiding. Such an endpoint always watches
// its own user, whose owner reports whether the user is hiding. Meanwhile the client gets PresenceUnknown for all others.
//
// A client ignores a state unless its version is higher than the last, and the owners of the others know nothing of all
// this. The endpoint therefore gives its own versions to hidden states, and to the states that follow them.
type mutualHiding struct {
	known    bool           // the owner has answered; until then the client gets nothing about others
	hiding   bool           // the user sees nobody else
	unlisted bool           // the client itself does not watch its user
	clock    presence.Clock // the client may have any version up to its last one
}

// policyChanged tells an endpoint that its tenant has mutual hiding.
type policyChanged struct{}

// ApplyPolicies makes the endpoints follow their tenants' policies. It does not block.
func (g *Gateway) ApplyPolicies() {
	g.Node.Go(func() {
		for _, e := range g.endpoints.all() {
			if g.HidesMutually(e.key.User) {
				e.mailbox.PostOwn(policyChanged{})
			}
		}
	})
}

// followPolicy begins mutual hiding if the tenant has it. It never ends: without the policy, no user is hiding.
func (e *endpoint) followPolicy() {
	if e.mutual != nil || !e.gw.HidesMutually(e.key.User) {
		return
	}
	e.mutual = &mutualHiding{}
	targets := make([]presence.UserID, len(e.watches.list))
	for i, w := range e.watches.list {
		targets[i] = e.gw.watched.at(w.number).id
	}
	slices.SortFunc(targets, presence.UserID.Compare)
	e.watches.apply(targets, false)
	e.reportHiding()
}

// reportHiding tells a connection that has other ways to show people, such as group watches, whether it may use them.
func (e *endpoint) reportHiding() {
	if c, ok := e.client.conn.(interface{ SetSeesOthers(bool) }); ok && e.mutual != nil {
		c.SetSeesOthers(e.mutual.known && !e.mutual.hiding)
	}
}

// applyWithOwnUser is apply for an endpoint with mutual hiding.
func (ws *endpointWatches) applyWithOwnUser(targets []presence.UserID, all bool) {
	e, m := ws.endpoint, ws.endpoint.mutual
	at, listed := slices.BinarySearchFunc(targets, e.key.User, presence.UserID.Compare)
	if !listed {
		targets = slices.Insert(slices.Clone(targets), at, e.key.User)
	}
	ws.setTargets(targets, all)
	own := e.gw.watched.find(e.key.User)
	if !m.known {
		ws.wave = registrationWave{} // the others follow once the owner has answered
	}
	if i, _ := ws.find(own); !m.known || listed && m.unlisted {
		ws.list[i].setVersion(0)
		ws.wave.pending = append(ws.wave.pending, own)
	}
	if m.unlisted = !listed; m.unlisted {
		e.queue.Drop(own.number)
	}
}

// count returns the number of users that the client watches.
func (ws *endpointWatches) count() int {
	if m := ws.endpoint.mutual; m != nil && m.unlisted {
		return max(len(ws.list)-1, 0)
	}
	return len(ws.list)
}

// admit applies mutual hiding to an update for the watch w. It returns what to deliver, or nil.
func (e *endpoint) admit(u *Update, w *watchEntry) *Update {
	m := e.mutual
	switch {
	case u.Publisher == e.key.User:
		if u.Version >= w.version() && (!m.known || m.hiding != u.State.Hiding) { // it changes without a new version
			e.setHiding(u.State.Hiding)
		}
		if !m.unlisted {
			return u
		}
		if w.version() == 0 {
			e.watches.wave.answered()
		}
		w.setVersion(max(w.version(), u.Version))
		return nil
	case !m.known, m.hiding && w.version() != 0:
		return nil
	case !m.hiding && u.Version > m.clock.Last():
		return u
	}
	own := &Update{Publisher: u.Publisher, Version: m.clock.Next(e.gw.Latest(e.gw.Now())), replaces: u.Version, of: u.of}
	if !m.hiding {
		own.State = u.State
	}
	return own
}

// setHiding discards what is queued about others, and asks for their states again.
func (e *endpoint) setHiding(hiding bool) {
	m, ws := e.mutual, &e.watches
	m.known, m.hiding = true, hiding
	m.clock.Next(e.gw.Latest(e.gw.Now()))
	ws.wave = registrationWave{}
	for i := range ws.list {
		w := &ws.list[i]
		if of := e.gw.watched.at(w.number); of.id != e.key.User {
			m.clock.Observe(w.version())
			w.setVersion(0)
			e.queue.Drop(w.number)
			ws.wave.pending = append(ws.wave.pending, of)
		}
	}
	e.reportHiding()
}
