package backups

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"rollcall/messages"
	"rollcall/panics"
)

const (
	// chunkSize keeps a chunk small enough not to delay the other messages between two nodes for long.
	chunkSize = 256 << 10
	// idleTimeout ends a transfer whose receiver has stopped asking, for example because it has died.
	idleTimeout = 45 * time.Second
)

var errEnded = messages.ErrBadRequest.With("the transfer of the backup has ended or has lost a chunk: begin again")

// Request asks a member for the next chunk of its part. Nodes of different releases exchange it as JSON.
type Request struct {
	Transfer string `json:"transfer"` // a random id that the receiver chooses
	Part     int    `json:"part"`
	Of       int    `json:"of"`
	Offset   int64  `json:"offset"` // number of bytes received so far; 0 begins the transfer
	Cancel   bool   `json:"cancel"` // ends the transfer early
}

// Chunk is the answer to a Request.
type Chunk struct {
	Data []byte `json:"data"`
	Last bool   `json:"last"`
}

// Sender serves one transfer at a time. Its methods are safe for concurrent use.
type Sender struct {
	// Reserve claims the store for a transfer, and returns the function that releases it.
	Reserve func() (release func(), err error)
	// Write writes a part of a backup to w.
	Write  func(ctx context.Context, w io.Writer, part, of int) error
	Panics *panics.Log

	mu      sync.Mutex
	current *transfer // the latest transfer, which may have ended
}

// transfer is a part that a goroutine writes into a pipe as fast as the receiver asks for it.
type transfer struct {
	id     string
	pipe   *io.PipeReader
	idle   *time.Timer
	cancel context.CancelFunc
	done   chan struct{} // closed when the store has been released

	reading sync.Mutex // guards offset
	offset  int64
}

// Next returns the next chunk of a transfer. Any error ends the transfer.
func (s *Sender) Next(ctx context.Context, r Request) (Chunk, error) {
	t, err := s.find(r)
	if err != nil {
		return Chunk{}, err
	}
	chunk := Chunk{Last: true}
	if !r.Cancel {
		chunk, err = t.read(ctx, r.Offset)
	}
	if err != nil || chunk.Last {
		t.end()
	}
	return chunk, err
}

// find returns the transfer that r names, and begins it if it is new.
func (s *Sender) find(r Request) (*transfer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != nil && s.current.id == r.Transfer {
		return s.current, nil
	}
	if r.Offset != 0 || r.Cancel {
		return nil, errEnded
	}
	release, err := s.Reserve()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	pipe, w := io.Pipe()
	context.AfterFunc(ctx, func() { w.CloseWithError(errEnded) })
	t := &transfer{id: r.Transfer, pipe: pipe, idle: time.AfterFunc(idleTimeout, cancel), cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(t.done)
		defer release()
		defer cancel()
		defer s.Panics.One("a backup for another node")
		w.CloseWithError(s.Write(ctx, w, r.Part, r.Of))
		<-ctx.Done() // keep the store reserved until the receiver has seen the end
	}()
	s.current = t
	return t, nil
}

func (t *transfer) read(ctx context.Context, offset int64) (Chunk, error) {
	t.reading.Lock()
	defer t.reading.Unlock()
	if offset != t.offset {
		return Chunk{}, errEnded
	}
	t.idle.Reset(idleTimeout)
	defer context.AfterFunc(ctx, t.cancel)()
	data := make([]byte, chunkSize)
	n, err := io.ReadFull(t.pipe, data)
	t.offset += int64(n)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return Chunk{Data: data[:n], Last: true}, nil
	}
	return Chunk{Data: data[:n]}, err
}

func (t *transfer) end() {
	t.idle.Stop()
	t.cancel()
	<-t.done
}

// Close ends the current transfer and waits until it has released the store. Next must not be called afterwards.
func (s *Sender) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != nil {
		s.current.end()
	}
}
