package run

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rollcall/load/identity"
	"rollcall/load/measure"
	"rollcall/load/socket"
	"rollcall/messages"
)

// openPages gives each device that is an open page its watches of groups.
func (r *Run) openPages() {
	if r.company = r.cfg.company(); r.company == nil {
		return
	}
	for d := range r.clients {
		if c := &r.clients[d]; r.cfg.People.Pages[c.user] {
			c.page = r.company.Open(c.user)
		}
	}
}

// company returns nil if there are no pages.
func (c *Config) company() *Company {
	if c.People == nil || c.People.Config.Pages == 0 {
		return nil
	}
	return NewCompany(c.Identity.Users()[:c.People.Config.Users], c.People.Config.Team)
}

// RemoveDirectory deletes the directory that a test has imported for its pages. It does nothing without pages or Admins.
func RemoveDirectory(ctx context.Context, cfg Config) error {
	company := cfg.company()
	if company == nil || len(cfg.Admins) == 0 {
		return nil
	}
	return cfg.changeDirectories(ctx, company, func(d directories) error { return company.turn(ctx, d, "remove", false) })
}

// importDirectory gives the nodes the directory that the pages watch.
func (r *Run) importDirectory(ctx context.Context) error {
	switch {
	case r.company == nil:
		return nil
	case len(r.cfg.Admins) == 0:
		return errors.New("pages need the nodes' admin listener, to import a directory")
	}
	return r.cfg.changeDirectories(ctx, r.company, func(d directories) error { return r.company.fill(ctx, d) })
}

// changeDirectories calls change, unless that would destroy a real directory. Only a test issuer's tenants are surely the test's own.
func (c *Config) changeDirectories(ctx context.Context, company *Company, change func(directories) error) error {
	d := c.directories(ctx)
	defer d.by.CloseIdleConnections()
	if _, own := c.Identity.(*identity.Issuer); !own {
		if err := company.checkUnused(ctx, d); err != nil {
			return err
		}
	}
	return change(d)
}

// watchGroups sends a page's watches, which end with each connection. c.mu must be held.
func (w *socketTransport) watchGroups() {
	if w.client.page == nil {
		return
	}
	for _, request := range w.client.page.Restart() {
		w.send(&messages.ClientFrame{Id: groupID, Frame: &messages.ClientFrame_WatchGroup{WatchGroup: request}})
	}
}

// onGroup handles a group's frame. An error ends the connection. c.mu must be held.
func (c *client) onGroup(f *messages.GroupView, now time.Time) error {
	if f.Error != nil {
		return &messages.Error{Code: f.Error.Code, RetryAfter: time.Duration(f.Error.RetryAfterMs) * time.Millisecond}
	}
	if c.page == nil {
		return socket.ErrFrame
	}
	err := c.page.Apply(f, func(user int32, s shownState) { c.onMember(user, s, now) })
	if err != nil {
		return fmt.Errorf("%w: %w", socket.ErrFrame, err)
	}
	if c.stage == watching && c.informed() {
		c.arrived(now)
	}
	return nil
}

// onMember records that a member of a window has changed. Windows have no versions, so the change is attributed to the
// member's last publish if it shows that state.
func (c *client) onMember(user int32, s shownState, now time.Time) {
	r := c.run
	if !r.cfg.People.Plays(user) { // only the publisher's part knows when the publish was due
		r.recorder.Add(measure.Delivered, 1)
		return
	}
	if t := r.ledger.Truth(user); t.Known && s == t.Expected {
		r.recorder.Add(measure.Delivered, 1)
		r.recorder.Record(c.deliveries(), c.index, now.Sub(time.UnixMicro(t.Changed)))
		return
	}
	r.recorder.Add(measure.Other, 1)
}
