package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"rollcall/internal/pause"
	"rollcall/messages"
)

// FromStart is a Feed.After before the oldest change that is kept.
const FromStart = "start"

// ErrResync ends a feed in which changes may be missing. To go on take FeedEnd, then Read the
// users, then Follow after that token. Match it with errors.Is.
var ErrResync error = &Error{Code: "resync", Text: "changes may be missing: read the users' presence anew"}

// Feed says which changes of the application's tenant to follow.
type Feed struct {
	// Users are any number of GUIDs, MRIs or names, without a tenant. None means all,
	// and then no change has a UserName: see API.IDs.
	Users []string
	// After is the token to go on from, or FromStart. Empty is from now on.
	After string
	// Checkpoint gets the token to keep for After: when the loop has dealt with a change, and
	// when the feed has moved on without one. It is called in the loop's goroutine.
	Checkpoint func(token string)
}

// Change is one visible change of a user's presence.
type Change struct {
	Presence
	Token string // Feed.After for the changes behind this one
	Late  bool   // a newer change of the user came before
}

// feedSilence is two of the node's signs of life and some time for the way.
const feedSilence = time.Minute

// FeedEnd returns the token after the newest change.
func (a *API) FeedEnd(ctx context.Context) (end string, err error) {
	r := feedReader{api: a, yield: func(Change, error) bool { return true }}
	err = a.retry(ctx, func(to *gateway, token string) error {
		if err := r.read(ctx, to, token); err != nil || r.After != "" {
			return err
		}
		return fmt.Errorf("%s is of a release that gives no token without a change", to.server)
	})
	return r.After, err
}

// Follow yields every visible change at least once, where Client.Watch may skip to the newest.
// It needs an application's token with Presence.Changes.Read.All. After a change of nodes some
// changes come again: compare their versions.
//
// Once a node has answered it goes on over lost connections, restarts and the end of tokens. An
// error is the last thing yielded: that of ctx, ErrResync, or a refusal that does not pass.
func (a *API) Follow(ctx context.Context, f Feed) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		r := feedReader{Feed: f, api: a, live: true, yield: yield}
		err := r.resolveUsers(ctx)
		if err == nil {
			err = r.follow(ctx)
		}
		if !r.stopped {
			yield(Change{}, fmt.Errorf("follow the change feed: %w", err))
		}
	}
}

// feedReader reads one answer after the other. After is its position.
type feedReader struct {
	Feed
	api    *API
	live   bool
	wanted map[string]string // ids, with their names; empty: all
	yield  func(Change, error) bool

	lines   int  // read so far, but for errors
	stopped bool // the caller has left the loop
}

// resolveUsers replaces Users by their ids, with which take can filter the whole feed too.
func (r *feedReader) resolveUsers(ctx context.Context) error {
	users, err := distinct(r.Users, anyTenant)
	if err != nil {
		return err
	}
	if r.Users = users; slices.ContainsFunc(users, isName) {
		r.Users, err = r.api.IDs(ctx, users...)
	}
	r.wanted = make(map[string]string, len(r.Users))
	for i, id := range r.Users {
		if strings.Contains(id, "/") {
			return messages.ErrBadID.With(users[i] + " names a tenant: a feed has users of the token's own tenant, by GUID, MRI or name")
		}
		u, _ := parseUser(users[i], anyTenant)
		r.wanted[id] = cmp.Or(u.name, r.wanted[id])
	}
	return err
}

func (r *feedReader) wants(id string) bool {
	_, ok := r.wanted[id]
	return ok || len(r.wanted) == 0
}

// follow returns nil only when the caller has left the loop.
func (r *feedReader) follow(ctx context.Context) error {
	for tries := 0; ; tries++ {
		var broke error // an answer that had begun
		err := r.api.retry(ctx, func(to *gateway, token string) error {
			before := r.lines
			err := r.read(ctx, to, token)
			if r.lines == before {
				return err
			}
			broke, tries = err, 0
			return nil
		})
		err = errors.Join(err, broke)
		wait := messages.ErrorOf(err).RetryAfter
		switch {
		case r.stopped || ctx.Err() != nil:
			return ctx.Err()
		case r.lines > 0 && r.After == "": // the first release sends no checkpoints
			return ErrResync
		case needsToken(broke):
			r.api.dropToken()
		case r.lines > 0 && errors.Is(err, messages.ErrMoved): // the node may be cut off
			r.api.turn.Add(1)
		case err != nil && (r.lines == 0 || wait == 0 && !perhapsElsewhere(err)):
			return err
		}
		wait += r.api.cfg.jitter(backoff(tries))
		r.api.cfg.Log.Info("the change feed was interrupted", "error", err, "retryIn", wait)
		if pause.For(ctx, wait) != nil {
			return ctx.Err()
		}
	}
}

// open asks for the users' changes. Where they are too many, or the node is of the first
// release, it asks for all, and take leaves the others out.
func (r *feedReader) open(ctx context.Context, to *gateway, token string) (io.ReadCloser, error) {
	path := fmt.Sprintf("/v1/changes?checkpoints=true&follow=%t&after=%s", r.live, url.QueryEscape(r.After))
	if n := len(r.Users); n > 0 && n <= maxNamed {
		body, err := r.api.send(ctx, to, token, request{method: http.MethodPost, path: path, body: userList{r.Users}, readOnly: true})
		if !errors.Is(err, errMethod) {
			return body, err
		}
	}
	return r.api.send(ctx, to, token, request{method: http.MethodGet, path: path})
}

// read takes the lines of one answer. A last line that is cut off is left out.
func (r *feedReader) read(ctx context.Context, to *gateway, token string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(stepTimeout, func() { cancel(ErrSilent) })
	defer silence.Stop()
	body, err := r.open(ctx, to, token)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // nothing more is wanted
	for lines := bufio.NewReaderSize(body, maxLine); !r.stopped && ctx.Err() == nil; {
		silence.Reset(feedSilence)
		line, err := lines.ReadSlice('\n')
		silence.Stop() // the caller may take its time
		switch {
		case errors.Is(err, io.EOF) && !r.live:
			return nil
		case errors.Is(err, bufio.ErrBufferFull):
			return fmt.Errorf("%w: a line of more than %d bytes", ErrProtocol, maxLine)
		case err != nil:
			return unreached(to.server, err)
		}
		if err := r.take(line); err != nil {
			return err
		}
		r.lines++
	}
	return context.Cause(ctx)
}

// maxLine is far above what an item and a token take, in bytes.
const maxLine = 128 << 10

// take reads a change, a checkpoint, a sign of life or an error.
func (r *feedReader) take(text []byte) error {
	if len(bytes.TrimSpace(text)) == 0 {
		return nil
	}
	var line struct {
		Token string
		Late  bool
		Item  *messages.ItemJSON
		Error *jsonError
	}
	switch err := decodeJSON(text, &line); {
	case err != nil:
		return err
	case line.Error != nil:
		return line.Error.refusal()
	case line.Token == "":
		return fmt.Errorf("%w: a line without a token", ErrProtocol)
	}
	if line.Item != nil && r.wants(line.Item.User) {
		line.Item.UserName = r.wanted[line.Item.User]
		p, err := presenceOf(line.Item)
		if err != nil {
			return err
		}
		if r.stopped = !r.yield(Change{p, line.Token, line.Late}, nil); r.stopped {
			return nil
		}
	}
	if r.After = line.Token; r.Checkpoint != nil {
		r.Checkpoint(r.After)
	}
	return nil
}
