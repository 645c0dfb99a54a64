package node

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"rollcall/cluster/topology"
	"rollcall/gateway/front"
	"rollcall/gateway/wsconn"
	"rollcall/internal/admin"
	"rollcall/panics"
)

// ServerConfig says where a node listens.
type ServerConfig struct {
	Public net.Listener
	Admin  net.Listener // metrics, pprof, policies; nil: none
	TLS    *tls.Config  // of the public listener; nil: plain

	Proxies       front.Proxies // before the public listener
	ProxyProtocol bool          // their connections may begin with a PROXY header

	AdminTokens func() []string                                   // of which a caller of Admin needs one, unless it is on loopback; nil: none
	Settings    func() []admin.SettingReport                      // nil: they are not shown
	Reload      func(context.Context) (admin.ReloadReport, error) // nil: there is nothing to read again
	RecentLog   func() []json.RawMessage                          // for a diagnosis; nil: it has no log
}

// Times and sizes of HTTP.
const (
	headerTimeout = 5 * time.Second
	readTimeout   = 10 * time.Second
	idleTimeout   = 60 * time.Second
	maxHeader     = 16 << 10
	drainTimeout  = 5 * time.Second // for requests under way when the node closes
	adminTimeout  = time.Second     // for the same of the administration: a caller that waits for a drain is told its end
)

// server is the node's listeners.
type server struct {
	front  *front.Front
	log    *slog.Logger
	panics *panics.Log
	config ServerConfig
	public *http.Server
	admin  *http.Server
	fatal  func(error) // nil: a failed listener is told in the log alone
	wg     sync.WaitGroup
}

func newServer(c *Config, n *Node) *server {
	s := &server{front: n.Front, log: n.log, panics: n.panics, config: c.Server, fatal: c.Fatal}
	s.public = &http.Server{Handler: n.Front.Wrap(n.Front.Pages(n.drain.withoutKeepAlive(n.publicRoutes(c)))), ConnState: n.Front.Conns.ConnState}
	s.public.Handler = c.Server.Proxies.Forwarded(n.Front.Metered(s.public.Handler))
	s.admin = &http.Server{Handler: n.Front.Wrap(n.admin.Handler()), ConnState: n.Front.Conns.OperatorState}
	for _, h := range []*http.Server{s.public, s.admin} {
		h.ReadHeaderTimeout, h.ReadTimeout, h.IdleTimeout = headerTimeout, readTimeout, idleTimeout
		h.MaxHeaderBytes, h.ConnContext = maxHeader, front.ConnContext
		h.ErrorLog = slog.NewLogLogger(c.Log.Handler(), slog.LevelDebug) // broken handshakes and the like
		h.Protocols = new(http.Protocols)
		h.Protocols.SetHTTP1(true) // sockets and event streams need a connection of their own
	}
	return s
}

func (n *Node) publicRoutes(c *Config) http.Handler {
	mux := http.NewServeMux()
	n.admin.AddHealthRoutes(mux)
	if n.self.Roles&topology.Gateway == 0 {
		mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { front.WriteError(w, front.ErrNoGateway) })
		return mux
	}
	n.admin.AddTenantRoutes(mux)
	mux.Handle("/v1/", n.native)
	mux.Handle("/trouter/", n.native)
	if c.Graph != nil {
		graph := c.Graph(n.Front)
		mux.Handle("/v1.0/", graph)
		mux.Handle("/beta/", graph)
	}
	if c.Issuer != nil {
		mux.Handle("/dev/", c.Issuer.Handler())
	}
	if c.Page != nil {
		mux.Handle("/", c.Page)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { front.Route(mux, w, r) })
}

func (s *server) start() error {
	if s.config.Public == nil {
		return errors.New("gateway: no public listener")
	}
	public := net.Listener(accepting{s.config.Public, s.front})
	if s.config.ProxyProtocol {
		public = s.front.ProxyProtocol(public, headerTimeout)
	}
	if s.config.TLS != nil {
		public = tls.NewListener(wsconn.BelowTLS(public), s.config.TLS)
	}
	s.serve(s.public, public)
	if s.config.Admin != nil {
		s.serve(s.admin, accepting{s.config.Admin, s.front})
	}
	return nil
}

func (s *server) serve(h *http.Server, l net.Listener) {
	s.wg.Go(func() {
		defer s.panics.All("a listener")
		if err := h.Serve(l); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			s.log.Error("a listener has failed: the node is deaf and ends", "address", l.Addr().String(), "error", err)
			if s.fatal != nil {
				s.fatal(fmt.Errorf("the listener at %s has failed: %w", l.Addr(), err))
			}
		}
	})
}

// stopAccepting closes the public listener; what is connected stays.
func (s *server) stopAccepting() {
	s.public.SetKeepAlivesEnabled(false)
	_ = s.config.Public.Close() // closed twice at worst
}

// close waits for the requests under way, then ends both listeners.
func (s *server) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	err := s.public.Shutdown(ctx)
	if err != nil {
		_ = s.public.Close() // what is left is cut off
	}
	told, stop := context.WithTimeout(context.Background(), adminTimeout)
	defer stop()
	if s.admin.Shutdown(told) != nil {
		_ = s.admin.Close() // nobody waits for a metric
	}
	s.wg.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// accepting is a listener whose errors are told: net/http tries again for ever.
type accepting struct {
	net.Listener
	front *front.Front
}

func (a accepting) Accept() (net.Conn, error) {
	c, err := a.Listener.Accept()
	if err != nil && !errors.Is(err, net.ErrClosed) {
		a.front.RefuseConnection(front.RefusedError, "error", err)
	}
	return c, err
}
