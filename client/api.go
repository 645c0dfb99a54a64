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

// API makes HTTP requests without keeping a connection. It is safe for concurrent use and needs no Close.
//
// A request is sent to the next address if a node is unreachable or shutting down. It is retried if the user has moved
// to another node, the token has expired, or reads are rate-limited. Other refusals are returned as an [*Error], whose
// RetryAfter is the time to wait.
//
// A write carries the time at which it was sent, so that a copy delayed in a proxy cannot replace a later write. The
// first write, and the first after ten minutes without one, asks the node for the time.
type API struct {
	cfg   Config
	nodes []gateway
	turn  atomic.Int64 // index of the node to try first, modulo len(nodes)
	clock clusterClock

	mu        sync.Mutex
	token     string
	renewAt   time.Time
	askTimeAt time.Time // do not ask for the cluster's time before this
}

// NewAPI returns an API. It uses the fields Server, Servers, Token, HTTP and Log of cfg. Errors wrap [ErrConfig].
func NewAPI(cfg Config) (*API, error) {
	to, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	cfg.HTTP = cmp.Or(cfg.HTTP, http.DefaultClient)
	return &API{cfg: cfg, nodes: to.all}, nil
}

// Post is shorthand for [NewAPI] followed by [API.Publish], for programs that publish once.
func Post(ctx context.Context, cfg Config, s Source) (presence.Version, error) {
	a, err := NewAPI(cfg)
	if err != nil {
		return 0, err
	}
	return a.Publish(ctx, s)
}

// Publish publishes a source and returns the version of the user's presence once it is stored. An application names the
// user with [For]. A [Device] needs a connection and cannot be published here.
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

// Limits on the list of users in one request. A request may have 64 KiB, which is enough for maxNamed ids of the
// maximum length. Names can be longer than ids, so the bytes are limited too.
const (
	maxNamed     = 380
	maxListBytes = 63 << 10
)

type userList struct {
	Users []string `json:"users"`
}

// Read returns the presence of the given users, in the same order. It accepts any number of users, in the forms that
// [Client.Watch] accepts.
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

// Blocked returns the ids of the users that the token's user has blocked. See [API.IDs].
func (a *API) Blocked(ctx context.Context) ([]string, error) {
	var got userList
	err := a.call(ctx, request{method: http.MethodGet, path: "/v1/me/blocks"}, &got)
	return got.Users, err
}

// Block makes the token's user appear Offline to the given user. If the cluster has never seen that name, the block is
// still stored and Config.Log gets a warning.
func (a *API) Block(ctx context.Context, user string) error {
	return a.block(ctx, http.MethodPut, user)
}

// Unblock undoes [API.Block].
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

// Settings are a user's personal settings.
type Settings struct {
	LastSeen bool `json:"lastSeen"` // whether others see Presence.LastActive
}

// Settings returns the settings of the token's user.
func (a *API) Settings(ctx context.Context) (s Settings, err error) {
	err = a.call(ctx, request{method: http.MethodGet, path: "/v1/me/settings"}, &s)
	return s, err
}

// SetSettings replaces the settings of the token's user.
func (a *API) SetSettings(ctx context.Context, s Settings) error {
	return a.call(ctx, request{method: http.MethodPut, path: "/v1/me/settings", body: s}, nil)
}
