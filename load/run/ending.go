package run

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"rollcall/load/measure"
	"rollcall/load/report"
)

// ending is the content of report.Part.Ending: the truth about a part's people, and what its viewers show of the people of
// other parts. Only all parts together know whether that is right.
type ending struct {
	People  []person
	Viewers []viewer
	Watches []*sharedWatch
	Pages   []*Sighting
	Stays   []*Stay
}

type person struct {
	User int32
	Name string
	measure.Truth
}

// watched is what a watcher has of a user.
type watched struct {
	User    int32
	Version uint64
	State   shownState
}

// sharedWatch is a version with which some watchers have ended.
type sharedWatch struct {
	watched
	witnesses
}

// witnesses counts the viewers who show the same, and keeps as many as a report names.
type witnesses struct {
	Count int
	First []int // indexes into ending.Viewers
}

func (w *witnesses) add(viewer int) {
	w.Count++
	if len(w.First) < report.NamedLosses {
		w.First = append(w.First, viewer)
	}
}

// ending returns what Merge needs to find the losses between the parts.
func (r *Run) ending() *ending {
	e := &ending{}
	for _, u := range r.cfg.playing(r.cfg.People.Config.Users) {
		e.People = append(e.People, person{u, r.nameOf(u), r.ledger.Truth(u)})
	}
	shared := map[watched]*sharedWatch{}
	watch := func(viewer int, w watched) {
		if r.cfg.People.Plays(w.User) {
			return
		}
		if shared[w] == nil {
			shared[w] = &sharedWatch{watched: w}
			e.Watches = append(e.Watches, shared[w])
		}
		shared[w].add(viewer)
	}
	var pages Sightings
	r.eachClient(func(c *client) {
		if !c.judged() {
			for _, m := range c.members() {
				e.Stays = append(e.Stays, m.Stay(noViewer))
			}
			return
		}
		viewer := len(e.Viewers)
		e.Viewers = append(e.Viewers, c.viewer())
		if c.stage == ready { // otherwise this part has counted all its watches
			for i, u := range c.list() {
				watch(viewer, watched{u, c.versions()[i] &^ seenBit, r.states[int(c.at)+i]})
			}
		}
		if c.page != nil {
			pages.Add(c.page, viewer)
		}
		for _, m := range c.members() {
			e.Stays = append(e.Stays, m.Stay(viewer))
		}
	})
	e.Pages = pages.All
	r.application.eachFeed(func(v viewer, view []watched) {
		for _, w := range view {
			watch(len(e.Viewers), w)
		}
		e.Viewers = append(e.Viewers, v)
	})
	return e
}

func (e *ending) pack() []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if err := errors.Join(json.NewEncoder(w).Encode(e), w.Close()); err != nil {
		panic(err) // plain values cannot fail to encode, nor a buffer to take them
	}
	return b.Bytes()
}

// longestEnding limits an unpacked ending, in bytes. That of a million people has under half of it.
const longestEnding = 1 << 30

var errDamagedEnding = fmt.Errorf("%w: its views are damaged", report.ErrOutcome)

func unpackEnding(packed []byte) (*ending, error) {
	var e ending
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err == nil {
		err = json.NewDecoder(io.LimitReader(r, longestEnding)).Decode(&e)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errDamagedEnding, err)
	}
	return &e, nil
}

// valid reports whether all users and viewers that e refers to exist.
func (e *ending) valid(users int) bool {
	ok := true
	user := func(u int32) { ok = ok && u >= 0 && int(u) < users }
	viewers := func(all ...int) {
		for _, v := range all {
			ok = ok && v >= 0 && v < len(e.Viewers)
		}
	}
	for _, p := range e.People {
		user(p.User)
		ok = ok && countable(p.Expected)
	}
	for _, v := range e.Viewers {
		user(v.User)
	}
	for _, w := range e.Watches {
		if w == nil {
			return false
		}
		user(w.User)
		viewers(w.First...)
	}
	for _, s := range e.Pages {
		if s == nil || len(s.Users) != len(s.States) {
			return false
		}
		user(s.From)
		user(s.To - 1)
		for _, u := range s.Users {
			user(u)
		}
		viewers(s.First...)
	}
	for _, s := range e.Stays {
		if s == nil {
			return false
		}
		user(s.User)
		if s.Viewer != noViewer {
			viewers(s.Viewer)
		}
	}
	return ok
}

func (e *ending) viewers(w witnesses) (some []viewer) {
	for _, v := range w.First {
		some = append(some, e.Viewers[v])
	}
	return some
}

// lostBetween finds what the viewers of each part lack of the people of the others, and all wrong views of groups and rooms.
func lostBetween(parts []*ending) (losses, error) {
	users := 0
	for _, e := range parts {
		users += len(e.People)
	}
	all, names := make(truths, users), make([]string, users)
	l := losses{name: func(user int32) string { return names[user] }}
	var stays []*Stay
	for _, e := range parts {
		if !e.valid(users) {
			return l, errDamagedEnding
		}
		for _, p := range e.People {
			all[p.User], names[p.User] = p.Truth, p.Name
		}
		stays = append(stays, e.Stays...)
	}
	crowd, err := crowdOf(stays)
	if err != nil {
		return l, err
	}
	groups, rooms, members := newPageTruth(all), crowd.Truth(all), crowd.Members
	for _, e := range parts {
		for _, w := range e.Watches {
			if f, wrong := all.watchFlaw(w.User, w.Version, w.State); wrong {
				l.addEach(e.viewers(w.witnesses), f, w.Count)
			}
		}
		for _, s := range e.Pages {
			if f, wrong := groups.flaw(s.view()); wrong {
				l.addEach(e.viewers(s.witnesses), f, s.Count)
			}
		}
		for i, s := range e.Stays {
			if f, wrong := rooms.Flaw(members[i]); wrong && s.Viewer != noViewer {
				l.add(e.Viewers[s.Viewer], f, 1)
			}
		}
		members = members[len(e.Stays):]
	}
	return l, nil
}
