package commands

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/report"
	"rollcall/load/run"
	"rollcall/load/scenario"
)

// WorkerConfig says how a worker reaches its coordinator.
type WorkerConfig struct {
	Coordinator, Secret string
	Name, Version       string
	Say                 func(format string, args ...any)
}

// Worker is one machine's connection to the coordinator.
type Worker struct {
	Part scenario.Part

	link     *link
	cancel   context.CancelCauseFunc
	running  sync.WaitGroup
	goOn     chan time.Time
	progress chan run.Progress
	closed   chan struct{} // the coordinator has closed the connection, or it has failed
	endErr   error         // valid once closed is
	startAt  time.Time     // the coordinator's time of the start
}

// received is the coordinator's answer to an outcome.
const received = "the outcome has arrived"

// attachWorker waits until the coordinator runs and has all its workers, and decodes its plan. The returned context ends when the
// coordinator stops the test or is lost. The caller must call Finish.
func attachWorker(ctx context.Context, c WorkerConfig, plan any) (*Worker, context.Context, error) {
	l, err := dial(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	w := &Worker{link: l, goOn: make(chan time.Time, 1), progress: make(chan run.Progress, int(workerSilence/time.Second)), closed: make(chan struct{})}
	ctx, w.cancel = context.WithCancelCause(ctx)
	plans := make(chan message, 1)
	_ = l.send(message{Hello: &hello{c.Name, c.Version}}) // the reader notices a failure
	w.running.Go(func() { w.read(plans) })
	w.running.Go(w.write)
	c.Say("connected to %s; waiting for the test", c.Coordinator)
	select {
	case m := <-plans:
		if w.Part, err = m.Part, json.Unmarshal(m.Plan, plan); err == nil {
			return w, ctx, nil
		}
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	w.close()
	return nil, nil, err
}

// dial tries again while no coordinator answers, so that workers and coordinator may start in any order.
func dial(ctx context.Context, c WorkerConfig) (*link, error) {
	config, err := secured(c.Secret)
	if err != nil {
		return nil, err
	}
	if _, _, err := net.SplitHostPort(c.Coordinator); err != nil {
		return nil, fmt.Errorf("the coordinator's address must be HOST:PORT, not %q", c.Coordinator)
	}
	for first := true; ; first = false {
		conn, err := handshake(ctx, c.Coordinator, config)
		switch {
		case err == nil:
			return newLink(conn), nil
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case !errors.Is(err, errNobody):
			return nil, fmt.Errorf("%s is not this test's coordinator: %w", c.Coordinator, err)
		}
		if first {
			c.Say("waiting for the coordinator: %v", err)
		}
		if pause.For(ctx, beatEvery) != nil {
			return nil, context.Cause(ctx)
		}
	}
}

var errNobody = errors.New("nobody answers")

// handshake returns errNobody unless the other side has said something wrong.
func handshake(ctx context.Context, address string, config *tls.Config) (*tls.Conn, error) {
	raw, err := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNobody, err)
	}
	conn := tls.Client(raw, config)
	_ = conn.SetDeadline(time.Now().Add(workerSilence)) // fails only if the handshake will
	if err = conn.HandshakeContext(ctx); err == nil {
		return conn, nil
	}
	_ = raw.Close() // the handshake's error says more
	_, reset := errors.AsType[*os.SyscallError](err)
	if reset || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, os.ErrDeadlineExceeded) {
		// A forwarded port accepts a connection before it knows whether anybody listens behind it.
		return nil, fmt.Errorf("%w behind %s: %w", errNobody, address, err)
	}
	return nil, err
}

func (w *Worker) read(plans chan<- message) {
	defer close(w.closed)
	for {
		m, err := w.link.receive()
		switch {
		case err != nil:
			w.endErr = fmt.Errorf("the coordinator is lost: %w", err)
			w.cancel(w.endErr)
			return
		case m.Stop == received:
			return
		case m.Stop != "":
			w.cancel(errors.New(m.Stop))
		case m.Plan != nil:
			plans <- m
		case !m.GoOn.IsZero():
			w.goOn <- m.GoOn // it answers a message of Barrier, so there is room
		}
	}
}

// write sends the progress, and a sign of life while there is none.
func (w *Worker) write() {
	for err := error(nil); err == nil; {
		select {
		case p := <-w.progress:
			err = w.link.send(message{Progress: &p})
		case <-time.After(beatEvery):
			err = w.link.send(message{})
		case <-w.closed:
			return
		}
	}
}

// Progress passes a second's measurements on to the live view. It does not block.
func (w *Worker) Progress(p run.Progress) {
	select {
	case w.progress <- p:
	default: // the outcome has them too
	}
}

// Barrier implements run.Config.Barrier.
func (w *Worker) Barrier(ctx context.Context) (time.Time, error) {
	_ = w.link.send(message{Arrived: true}) // the reader notices a failure
	select {
	case at := <-w.goOn:
		if w.startAt.IsZero() {
			w.startAt = at
		}
		return time.Now().Add(startDelay), nil
	case <-ctx.Done():
		return time.Time{}, context.Cause(ctx)
	}
}

// Fail tells the coordinator at once that this part cannot go on.
func (w *Worker) Fail(cause error) { _ = w.link.send(message{Stop: cause.Error()}) } // it notices a lost connection too

// Finish gives the outcome the start that all parts have in common, sends it, and closes the connection. o is nil if the
// part has not begun. Finish returns an error if the coordinator has not received it.
func (w *Worker) Finish(o *report.Outcome) error {
	defer w.close()
	if o == nil {
		o = &report.Outcome{}
	} else if o.Part != nil {
		o.Part.StartAt = w.startAt
	}
	if err := w.link.send(message{Outcome: o}); err != nil {
		return fmt.Errorf("the coordinator is lost: %w", err)
	}
	<-w.closed
	return w.endErr
}

func (w *Worker) close() {
	w.link.close()
	w.running.Wait()
	w.cancel(nil)
}
