package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rollcall/messages"
)

// renewAgain is the least time between two renewals that the caller has not asked for.
const renewAgain = 10 * time.Second

// renewal is a request of RenewToken. Callers who ask before it is taken share it.
type renewal struct {
	done chan struct{} // closed when err is set
	err  error
}

// RenewToken calls Config.Token now and hands the result to the node, so that a changed grant applies at once. It
// returns when the node has accepted the token. If the node refuses it, the earlier token stays in use.
//
// Without a connection RenewToken returns the result of the next attempt to connect. A client that lacks only a token
// makes that attempt within a second.
func (c *Client) RenewToken(ctx context.Context) error {
	if c.untilForeground() != nil {
		return nil // the next connection asks for a token
	}
	members := c.connections()
	asked := make([]*renewal, len(members))
	for i, m := range members {
		asked[i] = m.askRenewal()
	}
	for i, m := range members {
		if err := m.awaitRenewal(ctx, asked[i]); err != nil {
			return fmt.Errorf("renew the token: %w", err)
		}
	}
	return nil
}

func (c *Client) askRenewal() *renewal {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.renewal == nil {
		c.renewal = &renewal{done: make(chan struct{})}
	}
	nudge(c.renewNow)
	return c.renewal
}

func (c *Client) awaitRenewal(ctx context.Context, r *renewal) error {
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return c.unanswered(ctx.Err())
	case <-c.over:
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.ended()
	}
}

// withToken fetches a token and passes it to use. The result also answers the calls of RenewToken made so far.
func (c *Client) withToken(ctx context.Context, use func(token string) error) error {
	c.mu.Lock()
	r := c.renewal
	c.renewal = nil
	select {
	case <-c.renewNow:
	default:
	}
	c.mu.Unlock()
	if r != nil {
		c.tokens.overdue.Store(nil) // its token may predate the change of the grant
	}
	token, err := c.tokens.fetch(ctx)
	if err == nil {
		err = explainToken(use(token), token)
		c.tokens.noteResult(err)
	}
	if r != nil {
		r.err = err
		close(r.done)
	}
	return err
}

// renew replaces the connection's token before it expires, until the connection ends. If renewal keeps failing, the
// node closes the connection. A token of another user ends the client at once.
func (l *link) renew() {
	t := time.NewTimer(renewIn(l.token, time.Now()))
	defer t.Stop()
	var notBefore time.Time
	var expiring string // the token about which the node has warned
	for {
		select {
		case <-t.C:
		case <-l.c.renewNow:
		case <-l.expiring: // the node warns again at once if the new token is as old as the last
			expiring = l.token
			t.Reset(time.Until(notBefore))
			continue
		case <-l.ctx.Done():
			return
		}
		err := l.c.withToken(l.ctx, l.replaceToken)
		if isOtherUser(err) {
			l.cancel(ErrUserChanged)
			return
		}
		if err != nil {
			l.c.cfg.Log.Warn("the token could not be renewed", "error", err)
		}
		wait := max(renewIn(l.token, time.Now()), renewAgain)
		if _, known := expiry(l.token); err != nil || !known && l.token == expiring {
			wait = renewAgain
		}
		notBefore = time.Now().Add(renewAgain)
		t.Reset(wait)
	}
}

// isOtherUser reports whether a node has refused a token frame because the token is another user's or
// application's. A missing scope has the same code, so the text decides; every release sends this one.
func isOtherUser(err error) bool {
	var e *Error
	return errors.As(err, &e) && errors.Is(e, messages.ErrForbidden) && e.Text == "the token is another user's"
}

// replaceToken sends a token to the node if it differs from the current one.
func (l *link) replaceToken(fresh string) error {
	if fresh == l.token {
		return nil
	}
	f := &messages.ClientFrame{Frame: &messages.ClientFrame_Token{Token: &messages.TokenRefresh{Token: fresh}}}
	k := &call{frame: f, link: true}
	if err := l.c.enqueue(k); err != nil {
		return err
	}
	a, err := l.c.await(l.ctx, k)
	if err == nil {
		err = a.err
	}
	if err == nil {
		l.token = fresh
		l.c.retryRooms()
	}
	return err
}
