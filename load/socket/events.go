package socket

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync/atomic"
	"time"
)

// Stream identifies the event stream to open and the position to resume from.
type Stream struct {
	Token    string
	Endpoint string
	Device   string
	Last     string // ID of the last event received, or ""
}

// Events is a server-sent event stream. Only one goroutine may read it, but any may call Close.
type Events struct {
	raw      net.Conn
	r        *bufio.Reader
	data     []byte // buffer for the data of the last event
	received atomic.Int64
}

// Event is one server-sent event. It is valid until the next Read.
type Event struct {
	Name string
	ID   string
	Data []byte
}

// silence is the read timeout of a stream. A node sends a keep-alive comment every 25 s.
const silence = 60 * time.Second

// DialEvents opens an event stream. It uses source as the local address, unless that is the zero value. ctx limits
// opening the stream but not later reads. If the server refuses, the error is a *Refused.
func DialEvents(ctx context.Context, to Target, source netip.Addr, s Stream) (*Events, error) {
	headers := "Accept: text/event-stream\r\nAuthorization: Bearer " + s.Token + "\r\n"
	if s.Last != "" {
		headers += "Last-Event-ID: " + s.Last + "\r\n"
	}
	query := url.Values{"endpoint": {s.Endpoint}, "device": {s.Device}}
	return dialStream(ctx, to, source, "/v1/events?"+query.Encode(), headers)
}

// DialRooms is like DialEvents for the stream of those who enter and leave a tenant's rooms. Read it with ReadLine.
func DialRooms(ctx context.Context, to Target, source netip.Addr, token string) (*Events, error) {
	return dialStream(ctx, to, source, "/v1/rooms?follow=true", "Authorization: Bearer "+token+"\r\n")
}

func dialStream(ctx context.Context, to Target, source netip.Addr, path, headers string) (*Events, error) {
	raw, stop, err := connect(ctx, to, source)
	if err != nil {
		return nil, err
	}
	e, err := ask(ctx, raw, to, path, headers)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	return e, nil
}

func ask(ctx context.Context, raw net.Conn, to Target, path, headers string) (*Events, error) {
	raw, err := secured(ctx, raw, to)
	if err != nil {
		return nil, err
	}
	if _, err := io.WriteString(raw, "GET "+to.prefix+path+" HTTP/1.1\r\nHost: "+to.host+"\r\n"+headers+"\r\n"); err != nil {
		return nil, err
	}
	r := bufio.NewReaderSize(raw, readBuffer)
	res, err := http.ReadResponse(r, nil)
	if err != nil {
		return nil, err
	}
	if res.StatusCode != http.StatusOK {
		defer func() { _ = res.Body.Close() }()
		return nil, refused(res)
	}
	return &Events{raw: raw, r: bufio.NewReaderSize(res.Body, readBuffer)}, nil
}

// Read returns the next event and skips comments.
func (e *Events) Read() (Event, error) {
	var got Event
	e.data = e.data[:0]
	for {
		line, err := e.ReadLine()
		if err != nil {
			return got, err
		}
		name, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimPrefix(value, []byte(" "))
		switch {
		case len(line) == 0 && got.Name != "":
			got.Data = e.data
			return got, nil
		case string(name) == "event":
			got.Name = string(value)
		case string(name) == "id":
			got.ID = string(value)
		case string(name) == "data":
			if len(e.data)+len(value) > maxFrame {
				return got, ErrLarge
			}
			e.data = append(e.data, value...)
		}
	}
}

// ReadLine returns the next line without its line ending. The result is valid until the next read.
func (e *Events) ReadLine() ([]byte, error) {
	if err := e.raw.SetReadDeadline(time.Now().Add(silence)); err != nil {
		return nil, err
	}
	line, err := e.r.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		long := bytes.Clone(line)
		for errors.Is(err, bufio.ErrBufferFull) && len(long) <= maxFrame {
			line, err = e.r.ReadSlice('\n')
			long = append(long, line...)
		}
		line = long
	}
	e.received.Add(int64(len(line)))
	switch {
	case err != nil && errors.Is(err, bufio.ErrBufferFull):
		return nil, ErrLarge
	case err != nil:
		return nil, err
	}
	return bytes.TrimRight(line, "\r\n"), nil
}

// Received returns the number of event bytes read so far.
func (e *Events) Received() int64 { return e.received.Load() }

// Silence is like Conn.Silence. A Read that has just started may still block until the next event.
func (e *Events) Silence() { _ = e.raw.SetReadDeadline(time.Unix(1, 0)) } // fails only if already closed

// Close ends the connection.
func (e *Events) Close() error { return e.raw.Close() }
