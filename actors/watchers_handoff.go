package actors

import (
	"slices"

	"rollcall/messages"
)

// maxHandedWatchers bounds the registrations that move with a user, so that they fit into one message.
const maxHandedWatchers = 2000

// registrations returns what the watchers would send to register with another owner. It returns nil
// if they must do that themselves: there are too many, or some have not been sent the current state.
func (w *watchers) registrations() []*messages.Register {
	count := w.count()
	if count > maxHandedWatchers || w.blocksUnknown || w.deferred != 0 || w.pace != nil && w.pace.waiting {
		return nil
	}
	list := make([]*messages.Register, 0, count)
	for i := range w.gateways {
		g := &w.gateways[i]
		for _, one := range g.watchers {
			viewer := g.gateway.viewers.at(one.endpoint)
			list = append(list, &messages.Register{
				Viewer: messages.FromUser(viewer), Gateway: g.gateway.name, Endpoint: one.endpoint,
				Have: uint64(min(w.shownVersion(viewer, one.view), g.sent)), Newest: uint64(g.sent),
			})
		}
	}
	return list
}

// adopt takes over the registrations that the old owner had, and reports whether it did. It takes
// none if one of their gateways is not a member here yet.
func (w *watchers) adopt(list []*messages.Register) bool {
	stranger := func(m *messages.Register) bool { return !w.user.sys.member(m.GetGateway()) }
	if len(list) == 0 || slices.ContainsFunc(list, stranger) {
		return false
	}
	for _, m := range list {
		w.onRegister(m)
	}
	return true
}
