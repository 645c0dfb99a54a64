package actors

import (
	"slices"
	"time"

	"rollcall/cluster/topology"
	"rollcall/internal/histories"
	"rollcall/messages"
	"rollcall/persistence/history"
	"rollcall/presence"
)

// maxCauses bounds the changed elements that an entry of the history names as such.
const maxCauses = 32

// historyOf is a commit's entry in the history. It has all live sources, so that it explains
// its moment without the entries before it, and none of the user's texts.
func (r *record) historyOf(f *pendingCommit, changed []presence.Element, now time.Time) history.Record {
	u, id := r.user, f.version
	if !u.sys.histories.Enabled() || u.rules().History == 0 || id == r.version && len(changed) == 0 {
		return nil
	}
	if id == r.version {
		id = r.clock.Next(now)
	}
	if f.erases {
		marker, _ := r.Get(presence.ErasedKey)
		changed = []presence.Element{marker}
	}
	changed = changed[max(len(changed)-maxCauses, 0):]
	state := f.state
	state.Note, state.OutOfOfficeMessage = presence.Note{}, ""
	m := histories.NewSources(u.sys.node.ID, u.rules().Rules, state, f.version, now)
	m.Previous, m.Changed = uint64(r.version), uint32(len(changed))
	hidden, _ := r.Get(presence.LastSeenKey)
	m.Unseen = m.Unseen || hidden.Value != nil
	for _, e := range changed {
		r.addSource(m, withoutTexts(e, now))
	}
	for _, e := range r.Elements()[len(r.Kind(presence.KindBlock)):] { // blocks sort first
		if e.Live(now) && !slices.ContainsFunc(changed, func(c presence.Element) bool { return c.Key == e.Key && c.Stamp == e.Stamp }) {
			r.addSource(m, withoutTexts(e, now))
		}
	}
	return history.NewRecord(u.id, id, m)
}

func withoutTexts(e presence.Element, now time.Time) presence.Element {
	switch v := e.Value.(type) {
	case presence.Note:
		e.Value = presence.Note{Expiry: v.Expiry}
	case presence.Calendar:
		v = v.Around(now)
		for i := range v.Entries {
			v.Entries[i].Message = ""
		}
		e.Value = v
	}
	return e
}

func (r *record) addSource(m *messages.Sources, e presence.Element) {
	if kind, endpoint := e.Key.Split(); kind == presence.KindSession {
		if h := r.user.devices.find(endpoint); h != nil {
			m.Gateways = append(m.Gateways, make([]string, len(m.Elements)-len(m.Gateways))...)
			m.Gateways = append(m.Gateways, topology.NodeOf(h.gateway.name))
		}
	}
	m.Elements = append(m.Elements, messages.FromElement(e))
}

// sources answers ReadSources.
func (r *record) sources(q *messages.ReadSources) *messages.Sources {
	u := r.user
	m := histories.NewSources(u.sys.node.ID, u.rules().Rules, r.state, r.version, u.sys.now())
	m.Incomplete = u.watchers.blocksUnknown
	for _, e := range r.Elements() {
		if histories.Wanted(q, e.Key) {
			r.addSource(m, e)
		}
	}
	return m
}
