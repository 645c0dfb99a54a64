package page

import "slices"

// Truth computes the right views from everybody's state. It shares no code with the node's counting.
type Truth struct {
	states []State // by user
	views  map[subject]*view
}

// Truth returns the truth at this moment.
func (c *Company) Truth(state func(user int32) State) *Truth {
	t := &Truth{states: make([]State, len(c.users)), views: map[subject]*view{}}
	for u := range t.states {
		t.states[u] = state(int32(u))
	}
	return t
}

// Wrong returns the number of a page's watches whose counts or window differ from the truth.
func (t *Truth) Wrong(p *Page) (n int) {
	for i := range p.watches {
		w := &p.watches[i]
		if t.views[w.subject] == nil {
			t.views[w.subject] = t.view(w.subject)
		}
		if !w.equal(t.views[w.subject]) {
			n++
		}
	}
	return n
}

func (t *Truth) view(of subject) *view {
	v, w := &view{}, of.window
	if w == nil {
		w = &window{}
	}
	for u := of.group.from; u < of.group.to; u++ {
		s := t.states[u]
		v.summary.Total++
		v.summary.Availability[s.Availability]++
		v.summary.Location[0]++ // nobody publishes a place
		if len(w.Availabilities) > 0 && !slices.Contains(w.Availabilities, s.Availability.String()) {
			continue
		}
		if v.summary.Matching++; len(v.rows) < int(w.Size) {
			v.rows = append(v.rows, row{u, s})
		}
	}
	return v
}
