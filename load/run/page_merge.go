package run

import (
	"fmt"

	"rollcall/actors/groupcount"
)

// Sighting is a view of a group that some pages of one part of a test have ended with.
type Sighting struct {
	Name     string
	From, To int32 // the group's users
	Window   *pageWindow
	Summary  groupcount.Summary
	Users    []int32
	States   []shownState
	witnesses
}

// Sightings collects the views of pages, each different one once.
type Sightings struct {
	All   []*Sighting
	known map[string]*Sighting
}

// Add adds the views of a page, which is the viewer with the given index.
func (s *Sightings) Add(p *Page, viewer int) {
	for i := range p.watches {
		w := &p.watches[i]
		key := fmt.Sprint(w.group.from, w.group.to, w.window, w.summary, w.rows)
		if s.known[key] == nil {
			seen := &Sighting{Name: w.group.name, From: w.group.from, To: w.group.to, Window: w.window, Summary: w.summary}
			for _, r := range w.rows {
				seen.Users, seen.States = append(seen.Users, r.user), append(seen.States, r.state)
			}
			if s.known == nil {
				s.known = map[string]*Sighting{}
			}
			s.known[key], s.All = seen, append(s.All, seen)
		}
		s.known[key].add(viewer)
	}
}

// view returns the watch that was seen.
func (s *Sighting) view() *watch {
	w := &watch{subject: subject{&group{name: s.Name, from: s.From, to: s.To}, s.Window}, pageView: pageView{summary: s.Summary}}
	for i, u := range s.Users {
		w.rows = append(w.rows, pageRow{user: u, state: s.States[i]})
	}
	return w
}
