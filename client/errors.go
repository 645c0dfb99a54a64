package client

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"rollcall/messages"
)

// Error is a refusal by the node: a stable Code (listed in docs/limits.md), a
// text that says what to do, and how long to wait before the same request may
// succeed (0: waiting does not help). Match it with errors.As.
type Error = messages.Error

// Errors that callers match with errors.Is.
var (
	// ErrClosed is what every call returns once the client has ended, together
	// with the reason if it was not Close.
	ErrClosed = errors.New("client: closed")
	// ErrConfig marks a Config that cannot work.
	ErrConfig = errors.New("client: bad configuration")
	// ErrProtocol marks a node that sends what the protocol does not know.
	ErrProtocol = errors.New("client: not understood")
	// ErrUserChanged ends a Client whose Config.Token has returned a token of another user or application.
	ErrUserChanged = errors.New("client: the token is another user's, make a new Client for that user")
	// ErrSilent ends a connection on which nothing was heard for too long.
	ErrSilent = errors.New("client: the node went silent")
)

// Closed is the node's reason to end a connection; codes are those of
// docs/protocol.md.
type Closed struct {
	Code int
	Text string // the node's own words, may be empty
}

func (e *Closed) Error() string {
	text := fmt.Sprintf("client: the node closed the connection with code %d", e.Code)
	if e.Text != "" {
		text += " (" + e.Text + ")"
	}
	if advice := messages.CloseCodes[uint16(e.Code)].Advice; advice != "" && e.Text != "closed_by_operator" {
		text += ": " + advice
	}
	return text
}

// Refused lists the users that a Watch was not granted, because the endpoint
// watches as many as it may. All others of the call are watched.
type Refused struct{ Users []string }

func (e *Refused) Error() string {
	return "client: the endpoint watches as many users as it may, unwatch some first or raise Config.Connections; refused: " + someUsers(e.Users)
}

// someUsers names the first users of a list, and counts the others.
func someUsers(users []string) string {
	const shown = 3
	text := strings.Join(users[:min(shown, len(users))], ", ")
	if more := len(users) - shown; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// Unwrap makes errors.As find the node's own refusal.
func (e *Refused) Unwrap() error { return messages.ErrWatchLimit }

// ending is what follows the end of a connection. The zero value is another
// attempt after the usual back-off.
type ending struct {
	final  bool
	failed bool // the third in a row is final
	fresh  bool // the session is not to be resumed
	wait   time.Duration
}

const maxFailures = 3

// usersOnly is how a node of the first release refuses an application. Another node of its
// cluster may be newer.
const usersOnly = "a stream belongs to a user"

// endingOfCode is what follows a close code.
func endingOfCode(code int) ending {
	switch messages.CloseCodes[uint16(code)].Reconnect {
	case messages.ReconnectNever:
		return ending{final: true}
	case messages.ReconnectFixed:
		return ending{failed: true, fresh: true}
	case messages.ReconnectToken:
		return ending{failed: true}
	case messages.ReconnectWait:
		return ending{wait: messages.CloseWait}
	}
	return ending{}
}

// endingOf classifies why a connection ended. An unknown cause is
// retried.
func endingOf(err error) ending {
	var c *Closed
	var e *Error
	switch {
	case errors.Is(err, ErrUserChanged):
		return ending{final: true}
	case errors.As(err, &e) && strings.HasPrefix(e.Text, usersOnly):
		return ending{}
	case errors.As(err, &c):
		then := endingOfCode(c.Code)
		if errors.As(err, &e) {
			then.wait = max(then.wait, e.RetryAfter)
		}
		return then
	case errors.Is(err, ErrProtocol):
		return ending{failed: true, fresh: true}
	case !errors.As(err, &e):
		return ending{}
	case errors.Is(e, messages.ErrForbidden):
		return ending{final: true}
	}
	return ending{failed: e.RetryAfter == 0, wait: e.RetryAfter}
}
