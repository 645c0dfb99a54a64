package socket

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// stream starts a server with handler and returns it as a target.
func stream(t *testing.T, handler http.HandlerFunc) Target {
	t.Helper()
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	target, err := ParseTarget(s.URL+"/base", nil)
	if err != nil {
		t.Fatal(err)
	}
	return target
}

func TestEvents(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("presence", 5*readBuffer)
	target := stream(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.String() != "/base/v1/events?device=Web&endpoint=tab-1" || r.Header.Get("Authorization") != "Bearer T" || r.Header.Get("Last-Event-ID") != "s/7" {
			t.Errorf("%s %v", r.URL, r.Header)
		}
		_, _ = io.WriteString(w, ":\n\nevent: welcome\ndata: {\"a\":1}\n\n:\n\n"+ // the reader is the test
			"id: s/8\r\nevent: batch\r\ndata: "+long+"\r\n\r\nid:s/9\nevent:batch\ndata:1\nretry: 5\ndata:2\n\ndata: nobody's\n\nevent: close\n\nevent: half")
	})
	e, err := DialEvents(t.Context(), target, netip.Addr{}, Stream{Token: "T", Endpoint: "tab-1", Device: "Web", Last: "s/7"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close() }()
	for _, want := range []Event{
		{"welcome", "", []byte(`{"a":1}`)}, {"batch", "s/8", []byte(long)}, {"batch", "s/9", []byte("12")}, {"close", "", nil},
	} {
		got, err := e.Read()
		if err != nil || got.Name != want.Name || got.ID != want.ID || !bytes.HasSuffix(got.Data, want.Data) {
			t.Errorf("%.80v, %v, want %.80v", got, err, want)
		}
	}
	if _, err := e.Read(); !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the end is %v", err)
	}
	if e.Received() < int64(len(long)) {
		t.Errorf("%d bytes received", e.Received())
	}
}

func TestStreamsThatAreRefused(t *testing.T) {
	t.Parallel()
	target := stream(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "3")
		w.WriteHeader(http.StatusTooManyRequests)
		_, _ = io.WriteString(w, `{"error":{"code":"too_many_from_address"}}`)
	})
	_, err := DialEvents(t.Context(), target, netip.Addr{}, Stream{})
	var refused *Refused
	if !errors.As(err, &refused) || refused.Code != "too_many_from_address" || refused.RetryAfter != 3*time.Second {
		t.Errorf("refused: %v", err)
	}
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts in the kernel, never answers
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	nobody, _ := ParseTarget("http://"+silent.Addr().String(), nil)
	if _, err := DialEvents(ctx, nobody, netip.Addr{}, Stream{}); err == nil {
		t.Error("a stream of nobody")
	}
}

// Whatever a server sends, reading ends without a panic and within bounds.
func FuzzEvents(f *testing.F) {
	f.Add([]byte("event: batch\ndata: {}\n\n:\n\nid: 1\n\n"))
	f.Add(bytes.Repeat([]byte("data:"+strings.Repeat("x", 3000)+"\n"), 3))
	f.Fuzz(func(t *testing.T, wire []byte) {
		e := &Events{raw: deaf{}, r: bufio.NewReaderSize(bytes.NewReader(wire), readBuffer)}
		for total := 0; ; {
			got, err := e.Read()
			if err != nil {
				return
			}
			if total += len(got.Data) + len(got.Name); total > len(wire) {
				t.Fatalf("%d bytes of events out of %d", total, len(wire))
			}
		}
	})
}

func TestOversizedEventsAreRefused(t *testing.T) {
	t.Parallel()
	for name, wire := range map[string]io.Reader{
		"a line":   io.MultiReader(strings.NewReader("data: "), endless{'x'}),
		"an event": io.MultiReader(strings.NewReader("event: x\n"), &repeated{text: "data: presence\n"}),
	} {
		e := &Events{raw: deaf{}, r: bufio.NewReaderSize(wire, readBuffer)}
		if _, err := e.Read(); !errors.Is(err, ErrLarge) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

type endless struct{ b byte }

func (e endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = e.b
	}
	return len(p), nil
}

type repeated struct {
	text string
	at   int
}

func (r *repeated) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = r.text[r.at]
		r.at = (r.at + 1) % len(r.text)
	}
	return len(p), nil
}
