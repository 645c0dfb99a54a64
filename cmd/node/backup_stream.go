package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// streamSilence is how long a node may say nothing in a long answer.
const streamSilence = time.Minute

// stream asks the administration for an answer of any length.
func (o *AdminClient) stream(ctx context.Context, path string) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	a := &answer{cancel: cancel}
	a.silence = time.AfterFunc(streamSilence, func() {
		cancel(fmt.Errorf("%s has sent nothing for %s", o.Admin, streamSilence))
	})
	body, err := o.open(ctx, http.MethodGet, path, nil)
	if err != nil {
		a.silence.Stop()
		cancel(nil)
		return nil, err
	}
	a.ctx, a.body = ctx, body
	return a, nil
}

// answer is a body that is cut off when the node falls silent.
type answer struct {
	ctx     context.Context // of the request whose body this is
	body    io.ReadCloser
	silence *time.Timer
	cancel  context.CancelCauseFunc
}

// Read is that of the body.
func (a *answer) Read(b []byte) (int, error) {
	n, err := a.body.Read(b)
	a.silence.Reset(streamSilence)
	if err != nil && !errors.Is(err, io.EOF) && a.ctx.Err() != nil {
		err = context.Cause(a.ctx)
	}
	return n, err
}

// Close ends the request.
func (a *answer) Close() error {
	a.silence.Stop()
	a.cancel(nil)
	return a.body.Close()
}
