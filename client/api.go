package client

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/presence"
)

// API makes single requests, without a connection. It needs no Close, and its methods may be
// called from any goroutine.
//
// A request goes to the next address when a node cannot be reached or goes away, and is sent
// again when a user has moved, the token has ended, or reads come too fast. Other refusals are
// an *Error, whose RetryAfter says when to try again.
//
// A write carries the time at which it was sent, so that a copy delayed in a proxy cannot replace a
// later write. The first write, and the first after ten minutes without one, asks the node for the time.
type API struct {
	cfg   Config
	nodes []gateway
	turn  atomic.Int64 // the node that is asked first, modulo their number
	clock clusterClock

	mu        sync.Mutex
	token     string
	renewAt   time.Time
	askTimeAt time.Time // no node is asked for the time before this
}

// NewAPI uses Server, Servers, Token, HTTP and Log of the Config. Errors are ErrConfig.
func NewAPI(cfg Config) (*API, error) {
	to, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	cfg.HTTP = cmp.Or(cfg.HTTP, http.DefaultClient)
	return &API{cfg: cfg, nodes: to.all}, nil
}

// Post is NewAPI and Publish in one, for a script that publishes once.
func Post(ctx context.Context, cfg Config, s Source) (presence.Version, error) {
	a, err := NewAPI(cfg)
	if err != nil {
		return 0, err
	}
	return a.Publish(ctx, s)
}

// Publish returns when the source is stored. An application names the user with For. A Device
// lives with its connection and cannot be published here.
func (a *API) Publish(ctx context.Context, s Source) (presence.Version, error) {
	var done struct {
		Version          string
		Refused, Unknown []string
	}
	body := sourceJSON(s.frame())
	if err := a.call(ctx, request{method: http.MethodPost, path: "/v1/publish", body: body}, &done); err != nil {
		return 0, fmt.Errorf("publish %s: %w", body.Source, err)
	}
	a.cfg.warnOfRefused(done.Refused)
	a.cfg.warnOfUnknown(done.Unknown)
	v, err := version(done.Version)
	return presence.Version(v), err
}

// warnOfRefused logs the entries of a calendar that the node has left out.
func (cfg *Config) warnOfRefused(entries []string) {
	if len(entries) > 0 {
		cfg.Log.Warn("the node has left out parts of a calendar", "refused", entries)
	}
}

// warnOfUnknown logs the names in a write or a watch that may be misspelled.
func (cfg *Config) warnOfUnknown(names []string) {
	if len(names) > 0 {
		cfg.Log.Warn("the cluster has never seen a presence of these users; names are case-sensitive", "users", names)
	}
}

// One request has 64 KiB, into which maxNamed of the longest ids fit. Names can be longer.
const (
	maxNamed     = 380
	maxListBytes = 63 << 10
)

type userList struct {
	Users []string `json:"users"`
}

// Read returns the presence of any number of users, one for each and in their order. They are
// named as for Client.Watch.
func (a *API) Read(ctx context.Context, users ...string) ([]Presence, error) {
	texts := make([]string, len(users))
	for i, user := range users {
		u, err := parseUser(user, anyTenant)
		if err != nil {
			return nil, err
		}
		texts[i] = u.text
	}
	items, err := a.items(ctx, "/v1/presence", texts)
	if err != nil {
		return nil, fmt.Errorf("read presence: %w", err)
	}
	all := make([]Presence, len(items))
	for i := range items {
		if all[i], err = presenceOf(&items[i].ItemJSON); err != nil {
			return nil, err
		}
		all[i].Unknown = items[i].Unknown
	}
	return all, nil
}

// Blocked lists whom the token's user has blocked, by id: see IDs.
func (a *API) Blocked(ctx context.Context) ([]string, error) {
	var got userList
	err := a.call(ctx, request{method: http.MethodGet, path: "/v1/me/blocks"}, &got)
	return got.Users, err
}

// Block makes the token's user appear Offline to another. The block of a name that the cluster has
// never seen is stored too, and Config.Log gets a warning.
func (a *API) Block(ctx context.Context, user string) error {
	return a.block(ctx, http.MethodPut, user)
}

// Unblock takes a Block back.
func (a *API) Unblock(ctx context.Context, user string) error {
	return a.block(ctx, http.MethodDelete, user)
}

func (a *API) block(ctx context.Context, method, user string) error {
	u, err := parseUser(user, anyTenant)
	if err != nil {
		return err
	}
	var answer struct{ Unknown []string }
	err = a.call(ctx, request{method: method, path: "/v1/me/blocks/" + url.PathEscape(u.text), mayBeEmpty: true}, &answer)
	a.cfg.warnOfUnknown(answer.Unknown)
	return err
}

// Settings are what people decide about themselves.
type Settings struct {
	LastSeen bool `json:"lastSeen"` // others are shown Presence.LastActive
}

// Settings returns those of the token's user.
func (a *API) Settings(ctx context.Context) (s Settings, err error) {
	err = a.call(ctx, request{method: http.MethodGet, path: "/v1/me/settings"}, &s)
	return s, err
}

// SetSettings replaces those of the token's user.
func (a *API) SetSettings(ctx context.Context, s Settings) error {
	return a.call(ctx, request{method: http.MethodPut, path: "/v1/me/settings", body: s}, nil)
}
