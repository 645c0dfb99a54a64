package remoting

import (
	"context"
	"errors"
	"io"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"rollcall/internal/base/pause"
)

// streams intercepts the outgoing gRPC streams to work around protoactor's writer. The writer cannot abandon a
// connection attempt or a stuck connection, sleeps for two seconds after a failure, and mistakes its own closing of one
// connection for the loss of the next.
type streams struct {
	version int // sent in versionHeader
	opened  func(addr string)
	failed  func(addr string, err error)

	mu     sync.Mutex
	wanted map[string]string // by address: the name of the member process that should be there
	open   map[*clientStream]struct{}
}

// failPause delays the report of a failed stream, so that a peer that refuses streams is not retried at once.
const failPause = 100 * time.Millisecond

// clientStream is the stream of one protoactor writer. It hides a failure to connect from the writer, which sees a
// stream that opens and then ends instead.
type clientStream struct {
	grpc.ClientStream // nil if the stream could not be opened; messages are then dropped
	streams           *streams
	addr              string
	ctx               context.Context
	end               context.CancelFunc
	err               error // the error from opening the stream or from waiting for the peer's answer
	answered          bool
	idle              bool // no member has this address, so the stream only waits to be ended
	live              atomic.Bool
}

// intercept is the grpc.StreamClientInterceptor that wraps each outgoing stream in a clientStream.
func (s *streams) intercept(_ context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string,
	next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	st := &clientStream{streams: s, addr: cc.Target()}
	st.ctx, st.end = context.WithCancel(context.Background())
	name := s.begin(st)
	if name == "" {
		return st, nil
	}
	ctx := metadata.AppendToOutgoingContext(st.ctx, addresseeHeader, name, versionHeader, strconv.Itoa(s.version))
	st.ClientStream, st.err = next(ctx, desc, cc, method, append(opts, grpc.WaitForReady(true))...)
	if st.err != nil {
		st.ClientStream = nil
	}
	return st, nil
}

// begin registers a stream and returns the name of the process at its address, or "" if no member has that address.
func (s *streams) begin(st *clientStream) (name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[st] = struct{}{}
	name = s.wanted[st.addr]
	st.idle = name == ""
	return name
}

// want sets the process that is expected at each address, and ends the streams to all other processes. It returns the
// processes that were expected before.
func (s *streams) want(wanted map[string]string) (before map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for st := range s.open {
		if name := wanted[st.addr]; !st.idle && (name == "" || name != s.wanted[st.addr]) {
			st.end()
		}
	}
	before, s.wanted = s.wanted, wanted
	return before
}

// cut ends the streams to an address and reports whether one of them was connected.
func (s *streams) cut(addr string) (live bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for st := range s.open {
		if st.addr == addr {
			live = live || st.live.Load()
			st.end()
		}
	}
	return live
}

// leftover returns the addresses of the streams that lead to no member, and the total number of open streams.
func (s *streams) leftover() (addrs []string, open int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for st := range s.open {
		if st.idle || s.wanted[st.addr] == "" {
			addrs = append(addrs, st.addr)
		}
	}
	return addrs, len(s.open)
}

// SendMsg sends m, or silently drops it if the stream could not be opened.
func (st *clientStream) SendMsg(m any) error {
	if st.ClientStream == nil {
		return nil
	}
	if err := st.ClientStream.SendMsg(m); err != nil {
		if st.answered {
			return err
		}
		st.err = err
	}
	return nil
}

// RecvMsg first returns the ConnectResponse that the writer waits for, or a fake one if connecting failed. Later calls
// wait for the end of the stream.
func (st *clientStream) RecvMsg(m any) error {
	if !st.answered {
		st.answered = true
		if st.err == nil && !st.idle {
			st.err = st.ClientStream.RecvMsg(m)
		}
		if st.err != nil || st.idle {
			if r, ok := m.(*remote.RemoteMessage); ok {
				r.MessageType = &remote.RemoteMessage_ConnectResponse{ConnectResponse: &remote.ConnectResponse{}}
			}
			return nil
		}
		st.live.Store(true)
		st.streams.opened(st.addr)
		return nil
	}
	err := st.err
	switch {
	case st.idle:
		<-st.ctx.Done()
		err = st.ctx.Err()
	case err != nil:
		_ = pause.For(st.ctx, failPause)
	default:
		err = st.ClientStream.RecvMsg(m)
	}
	return st.over(err)
}

// over returns the error that the writer sees at the end of the stream. It is io.EOF if the writer closed the stream
// itself, so that the writer does not report a lost connection.
func (st *clientStream) over(err error) error {
	if err == nil {
		return nil
	}
	st.live.Store(false)
	st.streams.mu.Lock()
	_, open := st.streams.open[st]
	st.streams.mu.Unlock()
	if !open {
		return io.EOF
	}
	if !errors.Is(err, io.EOF) && st.ctx.Err() == nil {
		st.streams.failed(st.addr, err)
	}
	if errors.Is(err, io.EOF) {
		err = errors.New("peers: the peer has ended the stream")
	}
	return err
}

// CloseSend unregisters and ends the stream. It is the writer's last call.
func (st *clientStream) CloseSend() error {
	st.streams.mu.Lock()
	delete(st.streams.open, st)
	st.streams.mu.Unlock()
	st.live.Store(false)
	var err error
	if st.ClientStream != nil {
		err = st.ClientStream.CloseSend()
	}
	st.end()
	return err
}

func (st *clientStream) Context() context.Context { return st.ctx }
