package user

import (
	"context"
	"slices"
	"time"

	"rollcall/actors/env"
	"rollcall/actors/write"
	"rollcall/cluster/mailbox"
	"rollcall/cluster/order"
	"rollcall/messages"
	"rollcall/persistence/clusterdata"
	"rollcall/presence"
)

// Client sends requests to user actors on any node. The methods of actors.System document the details.
type Client struct {
	Env       *env.Env
	Writes    *write.Stamper
	Histories *clusterdata.History
}

// Publish sends a stamped publish and waits until it is stored.
func (c *Client) Publish(ctx context.Context, w order.Write, u presence.UserID, p write.Publish) (write.Snapshot, error) {
	out := write.Outgoing{Publish: p}
	out.Trace(ctx, c.Env.Tracer, u)
	a, err := write.SendStamped[*messages.Published](ctx, c.Writes, &w, mailbox.User(u), out.Message)
	write.EndSpan(out.Span, a, err)
	if err == nil && slices.ContainsFunc(p.Mutations, withdrawsConsent) {
		// The owner records it too, but without delaying its answer.
		err = c.Env.Past.Withdraw(ctx, u, w.Stamp.Version)
	}
	if err != nil {
		return write.Snapshot{}, err
	}
	return write.PublishedAs(u, a), nil
}

// Read returns the presence of u as viewer may see it.
func (c *Client) Read(ctx context.Context, viewer, u presence.UserID) (write.Snapshot, error) {
	if u != viewer {
		if hiding, err := c.Hiding(ctx, viewer); hiding || err != nil {
			return write.Snapshot{User: u}, err
		}
	}
	a, err := env.Ask[*messages.Presence](ctx, c.Env, mailbox.User(u), &messages.Read{Viewer: messages.FromUser(viewer)})
	if err == nil {
		err = a.Error.Err()
	}
	if err != nil {
		return write.Snapshot{}, err
	}
	return write.Snapshot{User: u, Version: presence.Version(a.Version), State: messages.ToState(a.State)}, nil
}

// Hiding reports whether the viewer sees nobody else. It sends a request only if the tenant has mutual hiding.
func (c *Client) Hiding(ctx context.Context, viewer presence.UserID) (bool, error) {
	if !c.Env.HidesMutually(viewer) {
		return false, nil
	}
	own, err := c.Read(ctx, viewer, viewer)
	return own.State.Hiding, err
}

// ReadMany reads users concurrently, with the selected extras. It returns an error only if no owner
// answers, or if it is unknown whether the viewer is hiding.
func (c *Client) ReadMany(ctx context.Context, viewer presence.UserID, users []presence.UserID, extras write.Extras) ([]write.Snapshot, error) {
	ctx, cancel := env.WithTimeout(ctx)
	defer cancel()
	hiding, err := c.Hiding(ctx, viewer)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	done := make(chan struct{})
	read := &messages.Read{Viewer: messages.FromUser(viewer), Times: extras.Times, Devices: extras.Devices}
	b := newBatch(c.Env.Node, read, users, deadline, func(*batch) { close(done) })
	b.start(func(u presence.UserID) bool { return hiding && u != viewer })
	timeout := time.NewTimer(time.Until(deadline))
	defer timeout.Stop()
	select {
	case <-done:
	case <-timeout.C:
	}
	return b.results()
}

// Blocks returns the users whom u has blocked.
func (c *Client) Blocks(ctx context.Context, u presence.UserID) ([]presence.UserID, error) {
	all, err := c.blocks(ctx, u)
	return slices.DeleteFunc(all, func(listed presence.UserID) bool { return presence.BlockKey(listed).Kind() != presence.KindBlock }), err
}

// Favourites returns the favourites of u.
func (c *Client) Favourites(ctx context.Context, u presence.UserID) (favourites []presence.UserID, err error) {
	all, err := c.blocks(ctx, u)
	for _, blocked := range all {
		if favourite, ok := presence.FavouriteOf(blocked); ok {
			favourites = append(favourites, favourite)
		}
	}
	return favourites, err
}

// Settings returns a record with the settings and plans of u.
func (c *Client) Settings(ctx context.Context, u presence.UserID) (*presence.Record, error) {
	m, err := env.Ask[*messages.Sources](ctx, c.Env, mailbox.User(u), &messages.ReadSources{User: messages.FromUser(u)})
	if err != nil {
		return nil, err
	}
	r := new(presence.Record)
	for _, x := range m.Elements {
		if e, err := messages.ToElement(x); err == nil && (e.Key.Setting() || e.Key == presence.LastSeenKey) {
			r.Merge(e)
		}
	}
	return r, nil
}

func (c *Client) blocks(ctx context.Context, u presence.UserID) (all []presence.UserID, err error) {
	ctx, cancel := env.WithTimeout(ctx)
	defer cancel()
	for m := (&messages.ListBlocks{Pages: true}); ; {
		a, err := env.Ask[*messages.Blocks](ctx, c.Env, mailbox.User(u), m)
		if err == nil {
			err = a.Error.Err()
		}
		if err != nil {
			return nil, err
		}
		page, err := messages.ToUsers(a.Users)
		if err != nil {
			return nil, err
		}
		all = append(all, page...)
		if !a.More || len(page) == 0 {
			return all, nil
		}
		m = &messages.ListBlocks{Pages: true, After: string(presence.BlockKey(page[len(page)-1]))}
	}
}
