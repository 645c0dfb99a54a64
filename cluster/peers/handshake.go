package peers

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/grpclog"
	"google.golang.org/grpc/keepalive"

	"rollcall/cluster/ratelog"
)

const (
	handshakeTime = 5 * time.Second
	keepaliveTime = 10 * time.Second // without traffic, then a ping
	keepaliveWait = 5 * time.Second  // for its answer
	windowBytes   = 4 << 20          // of HTTP/2, so that a full window of envelopes never waits for it
	bufferBytes   = 64 << 10
	maxStreams    = 16
)

// remoteConfig hardens protoactor's remote.
func (t *transport) remoteConfig(host string, port int) *remote.Config {
	g := &guard{peers: t.peers, name: t.peers.config.Self.Name()}
	ping := keepalive.ClientParameters{Time: keepaliveTime, Timeout: keepaliveWait, PermitWithoutStream: true}
	c := remote.Configure(host, port,
		remote.WithEndpointWriterBatchSize(maxUnacked),
		remote.WithEndpointWriterQueueSize(1024),
		remote.WithServerOptions(
			grpc.Creds(t.handshaker),
			grpc.StreamInterceptor(g.stream), grpc.UnaryInterceptor(g.unary),
			grpc.MaxRecvMsgSize(maxBatch), grpc.MaxConcurrentStreams(maxStreams), grpc.MaxHeaderListSize(16<<10),
			grpc.ConnectionTimeout(handshakeTime), grpc.WaitForHandlers(true),
			grpc.KeepaliveParams(keepalive.ServerParameters{Time: keepaliveTime, Timeout: keepaliveWait}),
			grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: keepaliveTime / 2, PermitWithoutStream: true}),
			grpc.InitialWindowSize(windowBytes), grpc.InitialConnWindowSize(windowBytes),
			grpc.ReadBufferSize(bufferBytes), grpc.WriteBufferSize(bufferBytes)),
		remote.WithDialOptions(
			grpc.WithTransportCredentials(t.handshaker),
			grpc.WithStreamInterceptor(t.streams.intercept),
			grpc.WithKeepaliveParams(ping),
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff:           backoff.Config{BaseDelay: retryMin, Multiplier: 1.6, Jitter: 0.2, MaxDelay: retryMax},
				MinConnectTimeout: handshakeTime,
			}),
			grpc.WithNoProxy(), grpc.WithDisableServiceConfig(), grpc.WithDisableRetry(),
			grpc.WithReadBufferSize(bufferBytes), grpc.WithWriteBufferSize(bufferBytes)))
	c.MaxRetryCount = 1 // the streams try again, without the writer's sleep
	return c
}

// handshaker does the handshake of every connection and counts those that fail.
type handshaker struct {
	credentials.TransportCredentials
	peers *Peers
	links acceptedLinks
	once  sync.Once
	used  chan struct{} // closed with the first connection
}

func newHandshaker(p *Peers) *handshaker {
	inner := insecure.NewCredentials()
	if c := p.config.Credentials; c != nil {
		inner = c.transport()
	}
	return &handshaker{TransportCredentials: inner, peers: p, links: acceptedLinks{peers: p, name: p.config.Self.Name()}, used: make(chan struct{})}
}

// ServerHandshake is called by gRPC, which gives it handshakeTime. The first
// call sets gRPC's logger, which protoactor has silenced: the server has begun
// and every other use of the logger comes after the handshake.
func (h *handshaker) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	h.once.Do(func() {
		grpclog.SetLoggerV2(&grpcLog{warnings: h.peers.warnings})
		close(h.used)
	})
	h.resendSoon(raw)
	conn, info, err := h.TransportCredentials.ServerHandshake(newSocket(raw))
	if err != nil && !errors.Is(err, io.EOF) {
		h.peers.metrics.refuse("handshake")
		h.peers.warnings.Warn(hostOf(raw.RemoteAddr()), "a connection was refused", "err", ratelog.Truncate(err.Error()))
	}
	if err == nil {
		conn, err = h.links.dispatch(conn)
	}
	return conn, info, err
}

// ClientHandshake is called by gRPC for a connection to a peer.
func (h *handshaker) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	h.resendSoon(raw)
	return h.secure(ctx, authority, raw)
}

// secure does the client's part of the handshake.
func (h *handshaker) secure(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := h.TransportCredentials.ClientHandshake(ctx, authority, raw)
	if err != nil {
		h.peers.metrics.refuse("handshake")
		h.peers.warnings.Warn(raw.RemoteAddr().String(), "another node was not accepted", "err", ratelog.Truncate(err.Error()))
	}
	return conn, info, err
}

func (h *handshaker) resendSoon(raw net.Conn) {
	if err := resendSoon(raw); err != nil {
		h.peers.warnings.Warn("resend", "a lost packet is sent again later than it could be", "err", err)
	}
}

// Clone is part of credentials.TransportCredentials.
func (h *handshaker) Clone() credentials.TransportCredentials { return h }
