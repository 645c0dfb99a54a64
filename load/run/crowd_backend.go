package run

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// Backend is what an application that follows all rooms of a tenant believes. It is not safe for concurrent use.
type Backend struct {
	Tenant  string
	crowd   *Crowd
	members []*Member // of the tenant, as far as this machine plays them
	ready   bool
	resetAt time.Time
	present map[seat]bool
}

type seat struct {
	member *Member // the person's first
	room   string
}

// Backends returns a backend for each tenant whose first member this machine plays.
func (c *Crowd) Backends() (all []*Backend) {
	byTenant := map[string]*Backend{}
	for _, m := range c.byUser {
		if m == nil {
			continue
		}
		b := byTenant[m.rooms.tenant]
		if b == nil {
			b = &Backend{Tenant: m.rooms.tenant, crowd: c, present: map[seat]bool{}}
			if byTenant[b.Tenant] = b; !m.remote {
				all = append(all, b)
			}
		}
		if !m.remote {
			b.members = append(b.members, m.seats...)
		}
	}
	return all
}

// Reset forgets what a stream has said.
func (b *Backend) Reset(now time.Time) {
	b.ready, b.resetAt = false, now
	clear(b.present)
}

// Apply takes one line of GET /v1/rooms?follow=true. It returns an error if the line ends the stream.
func (b *Backend) Apply(text []byte) error {
	if len(text) == 0 {
		return nil
	}
	var line struct {
		Type, Room string
		Member     struct{ User string }
		Error      *struct{ Code string }
	}
	if err := json.Unmarshal(text, &line); err != nil {
		return err
	}
	switch m := b.crowd.byMRI[line.Member.User]; {
	case line.Error != nil:
		return fmt.Errorf("the stream of rooms has ended with %s", line.Error.Code)
	case line.Type == "ready":
		b.ready = true
	case m == nil || m.remote: // only this machine's members can be checked
	case line.Type == "enter":
		b.present[seat{m, line.Room}] = true
	case line.Type == "leave":
		delete(b.present, seat{m, line.Room})
	}
	return nil
}

// Flaw finds a member whom the backend lacks in the true room, or has in another.
func (b *Backend) Flaw(all truths) (f flaw, wrong bool) {
	if !b.ready {
		return flaw{user: nobody, shown: "no list", expected: "all members", since: b.resetAt}, true
	}
	for _, m := range b.members {
		if !b.present[seat{m.seats[0], m.Room()}] && !all.doubtful(m) {
			f = all.memberFlaw(m, "nothing", "the entry")
			f.room = m.Room()
			return f, true
		}
	}
	for s := range b.present {
		there := slices.ContainsFunc(s.member.seats, func(m *Member) bool { return m.Room() == s.room })
		if s.member.rooms.tenant != b.Tenant || !there && !all.doubtful(s.member) {
			f = all.memberFlaw(s.member, "an entry", "the departure")
			f.room = s.room
			return f, true
		}
	}
	return f, false
}
