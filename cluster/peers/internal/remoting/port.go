// Package remoting runs protoactor's remote, a gRPC server and client, on the node's data port.
// Members whose protocol version predates links exchange their envelopes through it.
//
// It lets in nothing but frames addressed to this process, and keeps protoactor's writers from
// blocking or sleeping after a failure. Frames are lost when a connection breaks: the package does
// not acknowledge or resend them, and does not look inside them.
package remoting

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/eventstream"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/grpclog"
	"google.golang.org/grpc/keepalive"

	"rollcall/cluster/peers/internal/link"
	"rollcall/cluster/ratelog"
	"rollcall/internal/base/pause"
	"rollcall/messages"
)

// MaxBatch is the size limit of one gRPC message, in bytes.
const MaxBatch = 64 << 20

const (
	closeTime   = 3 * time.Second
	windowBytes = 4 << 20 // HTTP/2 flow control window; large enough for all unacknowledged envelopes
	maxStreams  = 16
)

// Config configures a Port. Only Advertise is optional.
type Config struct {
	System             *actor.ActorSystem
	Bind, Advertise    string
	Version            int           // the protocol version that this node writes
	Window             int           // the maximum number of unacknowledged frames for one peer
	RetryMin, RetryMax time.Duration // bounds of the delay between connection attempts
	Credentials        credentials.TransportCredentials
	Owner              Owner
	Log                *slog.Logger
	Warnings           *ratelog.Log
}

// Owner receives the frames and the connection events of a Port.
type Owner interface {
	// CheckCaller returns the reason for refusing a stream from host, or "" to accept it. to is the
	// process that the caller wants to reach, and version is the caller's protocol version.
	CheckCaller(host, to string, version uint64) (refusal string)
	// Receive handles the envelope of a frame, in the goroutine that reads the peer's stream.
	Receive(envelope []byte)
	// Refused counts a call or message that was refused for the given reason.
	Refused(reason string)
	// Opened is called when the peer at addr has accepted a stream.
	Opened(addr string)
	// Failed is called when the stream to addr ends with an error.
	Failed(addr string, err error)
	// Broken is called when protoactor has discarded its connection to addr.
	Broken(addr string)
}

// Port is the open data port and the gRPC streams to other nodes.
type Port struct {
	config      Config
	system      *actor.ActorSystem
	remote      *remote.Remote
	streams     *streams
	credentials *firstUse
	events      *eventstream.Subscription
}

// Open starts to listen, and returns once the port has answered a test connection.
func Open(c Config) (*Port, error) {
	host, port, err := splitAddress(c.Bind)
	if err != nil {
		return nil, fmt.Errorf("peers: the data port's address %q is not host:port: %w", c.Bind, err)
	}
	p := &Port{config: c, system: c.System}
	p.streams = &streams{version: c.Version, open: map[*clientStream]struct{}{}, opened: c.Owner.Opened, failed: c.Owner.Failed}
	p.credentials = &firstUse{TransportCredentials: c.Credentials, warnings: c.Warnings, used: make(chan struct{})}
	c.System.ProcessRegistry.Add(ingress{c.Owner}, ingressName)
	rc := p.remoteConfig(host, port)
	rc.AdvertisedHost = c.Advertise
	if err := p.start(rc); err != nil {
		return nil, err
	}
	p.events = c.System.EventStream.Subscribe(func(e any) {
		if gone, ok := e.(*remote.EndpointTerminatedEvent); ok {
			c.Owner.Broken(gone.Address)
		}
	})
	if err := p.selfCheck(); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// splitAddress splits host:port. It keeps the brackets of an IPv6 host, so that protoactor can join the parts again.
func splitAddress(addr string) (host string, port int, err error) {
	_, p, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.ParseUint(p, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("peers: port of %q: %w", addr, err)
	}
	return addr[:len(addr)-len(p)-1], int(n), nil
}

// start starts protoactor's remote, which panics if it cannot listen.
func (p *Port) start(c *remote.Config) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("peers: open the data port %s: %v", c.Address(), r)
		}
	}()
	p.remote = remote.NewRemote(p.system, c)
	p.remote.Start()
	return nil
}

// Addr returns the host:port at which other members reach the port.
func (p *Port) Addr() string { return p.system.Address() }

// remoteConfig configures protoactor's remote with the guard, the credentials, size limits and timeouts.
func (p *Port) remoteConfig(host string, port int) *remote.Config {
	g := &guard{config: &p.config}
	ping := keepalive.ClientParameters{Time: link.KeepaliveTime, Timeout: link.KeepaliveWait, PermitWithoutStream: true}
	c := remote.Configure(host, port,
		remote.WithEndpointWriterBatchSize(p.config.Window),
		remote.WithEndpointWriterQueueSize(1024),
		remote.WithServerOptions(
			grpc.Creds(p.credentials),
			grpc.StreamInterceptor(g.stream), grpc.UnaryInterceptor(g.unary),
			grpc.MaxRecvMsgSize(MaxBatch), grpc.MaxConcurrentStreams(maxStreams), grpc.MaxHeaderListSize(16<<10),
			grpc.ConnectionTimeout(link.HandshakeTime), grpc.WaitForHandlers(true),
			grpc.KeepaliveParams(keepalive.ServerParameters{Time: link.KeepaliveTime, Timeout: link.KeepaliveWait}),
			grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: link.KeepaliveTime / 2, PermitWithoutStream: true}),
			grpc.InitialWindowSize(windowBytes), grpc.InitialConnWindowSize(windowBytes),
			grpc.ReadBufferSize(link.BufferBytes), grpc.WriteBufferSize(link.BufferBytes)),
		remote.WithDialOptions(
			grpc.WithTransportCredentials(p.credentials),
			grpc.WithStreamInterceptor(p.streams.intercept),
			grpc.WithKeepaliveParams(ping),
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff:           backoff.Config{BaseDelay: p.config.RetryMin, Multiplier: 1.6, Jitter: 0.2, MaxDelay: p.config.RetryMax},
				MinConnectTimeout: link.HandshakeTime,
			}),
			grpc.WithNoProxy(), grpc.WithDisableServiceConfig(), grpc.WithDisableRetry(),
			grpc.WithReadBufferSize(link.BufferBytes), grpc.WithWriteBufferSize(link.BufferBytes)))
	c.MaxRetryCount = 1 // the outbox reconnects; a retry by protoactor's writer would sleep first
	return c
}

// firstUse wraps the port's credentials to notice the first incoming connection.
type firstUse struct {
	credentials.TransportCredentials
	warnings *ratelog.Log
	once     sync.Once
	used     chan struct{} // closed by the first connection
}

// ServerHandshake installs gRPC's global logger on its first call. Doing it here avoids a data race: protoactor has
// already installed its own silent logger, and gRPC's later uses of the logger all come after a handshake.
func (f *firstUse) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	f.once.Do(func() {
		grpclog.SetLoggerV2(&grpcLog{warnings: f.warnings})
		close(f.used)
	})
	return f.TransportCredentials.ServerHandshake(raw)
}

func (f *firstUse) Clone() credentials.TransportCredentials { return f }

// SetPeers sets the name of the process that is expected at each peer's address. Streams to any other address or
// process are ended.
func (p *Port) SetPeers(names map[string]string) {
	for addr, name := range p.streams.want(names) {
		if names[addr] != name {
			p.terminate(addr) // a new process at this address needs a new writer
		}
	}
}

// Sweep ends protoactor's writers for addresses that are no longer wanted. It returns the number of
// streams that were open. Call it periodically.
func (p *Port) Sweep() (open int) {
	addrs, open := p.streams.leftover()
	for _, addr := range addrs {
		p.terminate(addr)
	}
	return open
}

// selfCheck connects to the data port once and waits until the server has begun the handshake.
func (p *Port) selfCheck() error {
	addr := p.Addr()
	if c := &p.config; c.Advertise != "" { // the advertised address may not be reachable from this host
		addr = c.Bind
	}
	conn, err := net.DialTimeout("tcp", addr, closeTime)
	if err != nil {
		return fmt.Errorf("peers: the data port %s does not answer: %w", addr, err)
	}
	defer func() { _ = conn.Close() }()
	late := time.NewTimer(closeTime)
	defer late.Stop()
	select {
	case <-p.credentials.used:
		// Close the connection cleanly before Open returns. gRPC logs a reset connection, and that would race with
		// another node in this process replacing gRPC's logger.
		_ = conn.SetDeadline(time.Now().Add(closeTime))
		_ = conn.(*net.TCPConn).CloseWrite()
		_, _ = io.Copy(io.Discard, conn)
		return nil
	case <-late.C:
		return fmt.Errorf("peers: the data port %s does not answer", addr)
	}
}

// Deliver passes a frame to protoactor's writer for addr, which connects if necessary.
func (p *Port) Deliver(addr string, f *messages.Frame) {
	p.system.Root.Send(actor.NewPID(addr, ingressName), f)
}

// Cut ends the connection to an address.
func (p *Port) Cut(addr string) {
	if !p.streams.cut(addr) {
		p.terminate(addr)
	}
}

// terminate makes protoactor discard its connection and writer for addr.
func (p *Port) terminate(addr string) {
	p.system.EventStream.Publish(&remote.EndpointTerminatedEvent{Address: addr})
}

// Close stops the writers and then the server. Deliver must not be called during or after Close.
func (p *Port) Close() {
	p.streams.want(nil)
	ctx, cancel := context.WithTimeout(context.Background(), closeTime)
	defer cancel()
	// A writer may be just starting, so wait until five checks in a row find no open stream.
	for quiet := 0; quiet < 5; quiet++ {
		if p.Sweep() > 0 {
			quiet = 0
		}
		if pause.For(ctx, 10*time.Millisecond) != nil {
			break
		}
	}
	p.system.EventStream.Unsubscribe(p.events)
	p.remote.Shutdown(false) // returns once the goroutines that read incoming streams have ended
	// Stop the writers' supervisor and wait for it. It ends only after the writers have closed their connections.
	if err := p.system.Root.StopFuture(actor.NewPID(p.Addr(), "EndpointSupervisor")).Wait(); err != nil {
		p.config.Log.Warn("connections to other nodes did not end in time", "err", err)
	}
	p.system.ProcessRegistry.Remove(actor.NewPID(p.Addr(), ingressName))
}

// grpcLog logs each kind of gRPC warning or error once a minute. It truncates the text, which may quote a client.
type grpcLog struct{ warnings *ratelog.Log }

var _ grpclog.LoggerV2 = (*grpcLog)(nil)

// serials matches gRPC's channel numbers. They differ for each connection attempt and would defeat the rate limit.
var serials = regexp.MustCompile(` #\d+`)

func (l *grpcLog) say(text string) {
	kind, _, _ := strings.Cut(text, ": ")
	kind = serials.ReplaceAllString(kind, "")
	if len(kind) > 40 {
		kind = kind[:40]
	}
	l.warnings.Warn(kind, "gRPC", "text", ratelog.Truncate(strings.TrimSpace(text)))
}

// V turns off gRPC's verbose logging.
func (*grpcLog) V(int) bool { return false }

// Info and its variants discard their messages.
func (*grpcLog) Info(...any)          {}
func (*grpcLog) Infoln(...any)        {}
func (*grpcLog) Infof(string, ...any) {}

// Warning, Error and their variants all log a warning, because gRPC continues after both.
func (l *grpcLog) Warning(args ...any)               { l.say(fmt.Sprint(args...)) }
func (l *grpcLog) Warningln(args ...any)             { l.say(fmt.Sprintln(args...)) }
func (l *grpcLog) Warningf(format string, a ...any)  { l.say(fmt.Sprintf(format, a...)) }
func (l *grpcLog) Error(args ...any)                 { l.say(fmt.Sprint(args...)) }
func (l *grpcLog) Errorln(args ...any)               { l.say(fmt.Sprintln(args...)) }
func (l *grpcLog) Errorf(format string, args ...any) { l.say(fmt.Sprintf(format, args...)) }

// Fatal and its variants panic. gRPC calls them only for mistakes in registering services, before the node is ready.
func (l *grpcLog) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (l *grpcLog) Fatalln(args ...any)               { panic(fmt.Sprintln(args...)) }
func (l *grpcLog) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
