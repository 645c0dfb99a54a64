package client

import (
	"errors"
	"fmt"
	"time"
)

// Status is the phase of a client's connection.
type Status uint8

// The statuses. Ended is final.
const (
	Connecting Status = iota
	Connected
	Waiting // waiting for the next attempt to connect
	Ended
)

func (s Status) String() string {
	names := []string{"connecting", "connected", "waiting", "ended"}
	if int(s) < len(names) {
		return names[s]
	}
	return fmt.Sprintf("Status(%d)", uint8(s))
}

// State describes a client's connection at one moment.
type State struct {
	Status  Status
	Since   time.Time // when Status began
	Err     error     // why the last connection or attempt ended; nil while connected
	Retry   time.Time // when the next attempt begins, if Status is Waiting
	Resumed bool      // the connection has resumed the previous session, so no update was missed
	User    string    // the token's user, known after the first connection
	URL     string    // the endpoint's Trouter URL, for front ends that watch on its behalf
	Server  string    // the address of the node, if Status is Connected

	UserName string // the name of User, if the identity provider uses names
}

func (s State) signedOut() bool {
	var c *Closed
	return s.Status == Ended && errors.As(s.Err, &c) && c.Code == 1000
}

// State returns the current state of the connection. If the client has several, it describes the first.
func (c *Client) State() State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

// watchState returns the state, a channel that is closed when the state changes, and the number of attempts and
// connections that have ended.
func (c *Client) watchState() (s State, moved <-chan struct{}, failures int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state, c.moved, c.failures
}

// move sets the state and notifies its observers. c.mu must be held.
func (c *Client) move(s State) {
	s.Since = time.Now()
	if s.User == "" {
		s.User, s.UserName, s.URL = c.state.User, c.state.UserName, c.state.URL
	}
	c.state = s
	close(c.moved)
	c.moved = make(chan struct{})
	if c.first {
		c.feed.putState(s)
	}
}
