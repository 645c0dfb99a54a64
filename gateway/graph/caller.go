package graph

import (
	"net/http"
	"strings"

	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/messages"
	"rollcall/presence"
)

// user parses a user id. The user must be in the caller's tenant and have a GUID, as all Graph users do. A name is
// accepted if it is a mail address in the directory, or if the caller's issuer identifies users by name.
func (c *call) user(id string) (presence.UserID, error) {
	u, _, err := c.namedUser(id)
	return u, err
}

// namedUser is like user, but also returns the name or address in id, if it is one.
func (c *call) namedUser(id string) (u presence.UserID, name string, err error) {
	u, name, err = c.caller.ParseUser(id)
	if _, hasGUID := u.GUID(); err == nil && (!hasGUID || u.Tenant != c.caller.Tenant) {
		return presence.UserID{}, "", presence.ErrBadID
	}
	return u, name, err
}

// subject returns the user that the path refers to.
func (c *call) subject() (presence.UserID, error) {
	if c.me() {
		if c.caller.Application {
			return presence.UserID{}, &problem{
				status: http.StatusBadRequest, code: codeBadRequest, detail: messages.ErrBadRequest.Code,
				text: "/me requires a user's token, not an application's.",
			}
		}
		return c.caller.User, nil
	}
	u, err := c.user(c.id)
	if err != nil {
		return u, noUser(c.id)
	}
	return u, nil
}

func (c *call) me() bool { return strings.HasPrefix(c.name, "me") }

func noUser(id string) error {
	return &problem{
		status: http.StatusNotFound, code: codeNoResource, detail: front.ErrNotFound.Code,
		text: "Resource '" + clip(id) + "' does not exist, or is given neither by its GUID nor by a mail address in the directory.",
	}
}

// mayRead applies Graph's permissions for reading one presence.
func (c *call) mayRead(u presence.UserID) error {
	want := auth.PresenceReadAll
	switch {
	case c.caller.Application:
		want |= auth.PresenceReadWriteAll
	case u == c.caller.User:
		want |= auth.PresenceRead
	}
	return c.mayReadOthers(want)
}

// mayReadOthers is like allowed, but also admits a token with a grant, which decides whom it sees.
func (c *call) mayReadOthers(any auth.Scope) error {
	if c.caller.Grant != nil {
		return nil
	}
	return c.allowed(any)
}

// mayWrite applies Graph's permissions for changing a presence. A user's token may change only that user's presence.
// For another user the status is 401, which Graph is reported to return.
func (c *call) mayWrite(u presence.UserID) error {
	if c.caller.Application {
		return c.allowed(auth.PresenceReadWriteAll)
	}
	if err := c.allowed(auth.PresenceReadWrite); err != nil {
		return err
	}
	if u != c.caller.User {
		return &problem{
			status: http.StatusUnauthorized, code: codeUnauthorized, detail: messages.ErrForbidden.Code,
			text: "A user's token cannot set another user's presence.",
		}
	}
	return nil
}

func (c *call) allowed(any auth.Scope) error {
	if c.caller.Scopes.Any(any) {
		return nil
	}
	return messages.ErrForbidden.With("A permission is missing: " + c.caller.Missing(any) + ".")
}
