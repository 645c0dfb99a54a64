package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"rollcall/client/connstate"
	"rollcall/messages"
	"rollcall/presence"
)

// Config configures a [Client] or an [API]. Token is required, as is Server or Servers. All other fields are optional.
type Config struct {
	// Server is the address of a node, beginning with http:// or https://.
	Server string
	// Servers lists further nodes of the same cluster. If a node is unreachable or closes the connection, the client
	// tries the next.
	Servers []string
	// Token returns an access token, always for the same user or application. It is called for each connection and
	// shortly before the token expires, and should return a token that is not about to expire. While it fails, or
	// nodes refuse its tokens, the client keeps asking it; see State.Refusals, [Client.RenewToken] and [StaticToken].
	// Its context ends after 15 s, and a call that has not returned by then may overlap with a later one.
	Token func(ctx context.Context) (string, error)
	// Endpoint identifies this device or process among those of the user. It consists of 1 to 64 characters of
	// [A-Za-z0-9_.:-], and only one client may use it at a time. If it is empty, a random id is used.
	Endpoint string
	// Device is the kind of device, by default Desktop.
	Device presence.Device
	// Connections is the maximum number of connections; the default is one. Each can watch 1,000 users and counts as
	// one of the user's 20 endpoints. They are opened when Watch needs them.
	Connections int
	// Encoding selects the wire format; the default is [Proto].
	Encoding Encoding
	// OnChange is called with changes of watched users, and OnState with the newest state of the connection. They are
	// called from one goroutine, never concurrently, and must not call Close. A panic in either is recovered and
	// logged, to [slog.Default] if Log is nil. If OnChange is nil, read [Client.Changes] instead.
	OnChange func(Presence)
	OnState  func(State)
	// HTTP is the HTTP client to connect with. If it is nil, a private client is used that honours the environment's
	// proxy settings.
	HTTP *http.Client
	// Log receives messages about lost connections, refused calendar entries, and user names that the cluster has never
	// seen. If it is nil, they are discarded.
	Log *slog.Logger

	panicLog *slog.Logger                      // Log, or slog.Default if Log was nil
	named    bool                              // the caller has set Endpoint
	jitter   func(time.Duration) time.Duration // returns a random duration between 0 and its argument
}

// Client is the connection of one endpoint to Rollcall. It reconnects automatically until it is closed. It is safe for
// concurrent use.
type Client struct {
	*pool
	cfg      Config
	gateways gateways
	first    bool          // this is the pool's first connection, whose state the caller sees
	wake     chan struct{} // signals the writer that there may be something to send
	over     chan struct{} // closed when the client stops reconnecting
	renewNow chan struct{} // signals that renewal is set
	tokens   *tokenSource

	mu       sync.Mutex
	state    State
	moved    chan struct{} // closed and replaced when state changes
	failures int           // number of attempts and connections that have ended
	session  session
	list     watchList
	capacity int // the number of users that the node lets this endpoint watch
	queue    callQueue
	device   *messages.SourcePublish // the device's state, republished after a reconnect
	used     time.Time               // time of the user's last activity on this device
	active   time.Time               // time at which activity was last reported to the node
	sleep    sleepState
	signOut  bool
	renewal  *renewal      // nil unless RenewToken waits for the next call of Config.Token
	stalled  chan struct{} // closed and replaced when the callers of requests should stop waiting for a token

	turn         *turn
	inBackground bool
	returning    bool          // the client has left the background, and has had no welcome since
	deferred     chan struct{} // closed while in the background, where nobody waits for a change of the watch list

	groups    map[string]*GroupWatch // by the name of the watch
	lastGroup uint64
	rooms     map[string]*roomEntry // by name
}

// session is the delivery state that survives a reconnect.
type session struct {
	connstate.Session
	lost     time.Time
	heard    time.Time // time of the last frame from the node before the connection was lost
	inherits bool      // the node's list may have extra users, from an earlier process or a failed Unwatch
	synced   bool      // the node is known to have this client's watch list
}

// New returns a client that connects in the background and keeps retrying. Errors wrap [ErrConfig].
func New(cfg Config) (*Client, error) {
	to, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	p := &pool{codec: protoCodec{}, http: cfg.HTTP, feed: newFeed(), changes: make(chan Presence)}
	if cfg.Encoding == JSON {
		p.codec = jsonCodec{}
	}
	if p.http == nil {
		transport := http.DefaultTransport.(*http.Transport).Clone()
		p.http = &http.Client{Transport: transport}
	}
	var open context.Context
	open, p.stop = context.WithCancel(context.Background())
	p.ctx, p.halt = context.WithCancelCause(open)
	c := p.start(cfg, to, presence.TenantID{})
	p.wg.Go(func() {
		defer close(p.changes)
		p.feed.deliver(open, c.over, &c.cfg, p.changes)
	})
	return c, nil
}

// Dial is like [New], but waits for the first connection. If every address has failed once, it returns the last error.
// ctx limits only the wait, not the lifetime of the client.
func Dial(ctx context.Context, cfg Config) (*Client, error) {
	c, err := New(cfg)
	if err != nil {
		return nil, err
	}
	for {
		s, moved, failures := c.watchState()
		switch {
		case s.Status == Connected:
			return c, nil
		case s.Status == Ended || failures >= len(c.gateways.all):
			return nil, errors.Join(s.Err, c.Close())
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("no connection yet: %w", errors.Join(ctx.Err(), s.Err)), c.Close())
		}
	}
}

// complete fills in defaults and returns the addresses to connect to.
func (cfg *Config) complete() (to gateways, err error) {
	if cfg.Token == nil {
		return to, fmt.Errorf("%w: Token is missing", ErrConfig)
	}
	if to, err = cfg.gateways(); err != nil {
		return to, err
	}
	if cfg.named = cfg.Endpoint != ""; !cfg.named {
		cfg.Endpoint = "go-" + strings.ToLower(rand.Text())
	}
	if len(cfg.Endpoint) > 64 || strings.IndexFunc(cfg.Endpoint, notInEndpoint) >= 0 {
		return to, fmt.Errorf("%w: Endpoint must be 1 to 64 of A-Z a-z 0-9 _ . : -", ErrConfig)
	}
	if most := presence.DefaultQuotas.Endpoints; cfg.Connections < 0 || cfg.Connections > most {
		return to, fmt.Errorf("%w: Connections must be 1 to %d", ErrConfig, most)
	}
	if cfg.Device == presence.DeviceUnknown {
		cfg.Device = presence.Desktop
	}
	cfg.panicLog = cmp.Or(cfg.Log, slog.Default())
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.jitter == nil {
		cfg.jitter = jitter
	}
	return to, nil
}

func notInEndpoint(r rune) bool {
	switch {
	case r >= 'A' && r <= 'Z', r >= 'a' && r <= 'z', r >= '0' && r <= '9':
		return false
	}
	return !strings.ContainsRune("_.:-", r)
}

// Endpoint returns the client's endpoint id.
func (c *Client) Endpoint() string { return c.cfg.Endpoint }

// Changes returns a channel that delivers the changes of watched users if Config.OnChange is nil. An unread change is
// replaced by a newer one of the same user. Close closes the channel at once. If the client ends for another reason, it
// is closed after the remaining changes have been read.
func (c *Client) Changes() <-chan Presence { return c.changes }

// Presence returns the newest presence of a watched user, or false if none has arrived yet. The result is marked Stale
// while the client is disconnected or has ended.
func (c *Client) Presence(user string) (Presence, bool) {
	for _, m := range c.connections() {
		if p, ok := m.newest(user); ok {
			return p, true
		}
	}
	return Presence{}, false
}

func (c *Client) newest(user string) (Presence, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p, ok := c.list.latest[c.list.idOf(user)]
	p.Stale = ok && c.state.Status != Connected
	return p, ok
}

// Close closes the connection and waits for the client's goroutines, but not for Config.Token. The endpoint no longer
// counts against the user's limit. The device stays online for the tenant's grace period (15 s by default), so that
// watchers do not notice a restart. Use [Client.SignOut] to go offline at once.
func (c *Client) Close() error {
	c.lists.Lock() // prevents Watch from adding a connection during the stop
	c.stop()
	c.lists.Unlock()
	c.wg.Wait()
	c.closeIdle()
	return nil
}

// closeIdle closes what refused handshakes have left open, unless the HTTP client is the caller's.
func (c *Client) closeIdle() {
	if c.cfg.HTTP == nil {
		c.http.CloseIdleConnections()
	}
}

// SignOut ends the device's session and deletes the watch list on the node. It waits for the node's answer until ctx is
// done, and then closes the client in any case.
func (c *Client) SignOut(ctx context.Context) error {
	for _, m := range c.connections()[1:] {
		if m.State().Status == Connected {
			soon, cancel := context.WithTimeout(ctx, closing)
			_ = m.bye(soon) // best effort: this connection has no device, and its list expires anyway
			cancel()
		}
	}
	return errors.Join(c.bye(ctx), c.Close())
}

func (c *Client) bye(ctx context.Context) error {
	c.mu.Lock()
	c.signOut = true
	c.dropFarewell()
	c.mu.Unlock()
	_, err := c.do(ctx, &messages.ClientFrame{Frame: &messages.ClientFrame_Bye{Bye: &messages.Bye{}}})
	if errors.Is(err, ErrClosed) && c.State().signedOut() {
		return nil
	}
	return err
}

// Publish publishes a source and returns the version of the user's presence once it is stored. It resends the request
// if the answer is lost or the user has moved to another node. If ctx is done first, the outcome is unknown and it is
// safe to publish the same source again. The client keeps trying to publish the latest [Device] even then, unless the
// node refuses it.
func (c *Client) Publish(ctx context.Context, s Source) (presence.Version, error) {
	f, err := checkedFrame(s)
	if err != nil {
		return 0, err
	}
	done, err := c.do(ctx, &messages.ClientFrame{Frame: &messages.ClientFrame_Publish{Publish: f}})
	if err != nil {
		return 0, fmt.Errorf("publish %s: %w", f.Source, err)
	}
	return presence.Version(done.Version), nil
}

// activeEvery is the minimum interval between reports of activity. More are not needed, because fading takes minutes.
const activeEvery = 15 * time.Second

// Active reports that the user is using the device now, which keeps Available from fading to idle. It does not block,
// and coalesces frequent calls. Activity while disconnected is reported after the next reconnect.
func (c *Client) Active() {
	defer c.leaveBackground()
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.used = now
	c.awaken()
	if c.state.Status != Connected || c.device == nil || now.Sub(c.active) < activeEvery {
		return
	}
	c.active = now
	c.queue.calls = append(c.queue.calls, &call{frame: activityFrame(&messages.Activity{Active: true}), link: true})
	nudge(c.wake)
}

// idle returns the time since the device was last used. It also checks the wall clock, because the monotonic clock
// stops while the machine sleeps. c.mu must be held.
func (c *Client) idle(now time.Time) time.Duration {
	return max(now.Sub(c.used), now.Round(0).Sub(c.used.Round(0)), 0)
}

// Status is the phase of a client's connection.
type Status uint8

// The statuses. Ended is final.
const (
	Connecting Status = iota
	Connected
	Waiting // waiting for the next attempt to connect
	Ended
	InBackground // see [Client.Background]
)

func (s Status) String() string {
	names := []string{"connecting", "connected", "waiting", "ended", "in the background"}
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
	// Refusals counts how often nodes have refused the token since the last lasting connection; it is 0 while connected.
	// A Config.Token that caches should then get a new token. If the count keeps rising, the user's access has ended.
	Refusals int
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
