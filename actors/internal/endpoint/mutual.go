package endpoint

import (
	"slices"

	"rollcall/presence"
)

// mutualHiding is the state of an endpoint whose tenant has, or has had, mutual hiding: a user who hides from others
// sees nobody either. Such an endpoint always watches its own user, to learn whether that user is hiding. While the
// user hides, the client gets PresenceUnknown for all other users.
//
// A client ignores a state unless its version is higher than the last, and the owners of the watched users do not know
// that this viewer is hiding. The endpoint therefore makes its own versions for the PresenceUnknown states, and for the
// real states that follow them.
type mutualHiding struct {
	known    bool           // the owner has said whether the user hides; until then the client gets no states of others
	hiding   bool           // the user sees nobody else
	unlisted bool           // the endpoint's own user is not on the client's watch list
	clock    presence.Clock // makes the endpoint's own versions; the client may have any version up to clock.Last()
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

// followPolicy sets up e.mutual if the tenant has mutual hiding. That is never undone, and need not be: if the tenant
// turns the policy off, no user counts as hiding.
func (e *endpoint) followPolicy() {
	if e.mutual != nil || !e.gw.HidesMutually(e.key.User) {
		return
	}
	e.mutual = &mutualHiding{}
	e.watches.apply(e.watches.targets(), false)
	e.reportHiding()
}

// reportHiding tells the connection whether its user may see other people. This matters to connections that show
// presence without going through the endpoint, as group watches do.
func (e *endpoint) reportHiding() {
	if c, ok := e.client.conn.(interface{ SetHiding(known, hiding bool) }); ok && e.mutual != nil {
		c.SetHiding(e.mutual.known, e.mutual.hiding)
	}
}

// applyWithOwnUser does the work of apply for an endpoint with mutual hiding, which must also watch its own user.
func (ws *endpointWatches) applyWithOwnUser(targets []presence.UserID, all bool) {
	e, m := ws.endpoint, ws.endpoint.mutual
	at, listed := slices.BinarySearchFunc(targets, e.key.User, presence.UserID.Compare)
	if !listed {
		targets = slices.Insert(slices.Clone(targets), at, e.key.User)
	}
	ws.setTargets(targets, all)
	own := e.gw.watched.find(e.key.User)
	if !m.known {
		// Register with the other users only after the owner has said whether this user is hiding.
		ws.wave = registrationWave{}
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
		// The Hiding flag can change without a new version, so an equal version counts too.
		if u.Version >= w.version() && (!m.known || m.hiding != u.State.Hiding) {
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

// setHiding records whether the endpoint's user is hiding. It discards the queued states of all other users, and asks
// for them again.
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
