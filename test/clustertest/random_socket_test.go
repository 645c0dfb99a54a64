package clustertest

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"

	"rollcall/gateway/front"
	"rollcall/messages"
	"rollcall/test/clustertest/calls"
)

// talk is a user's session with the nodes: one connection at a time, and the data received on it.
type talk struct {
	turn sync.Mutex // held for a call: those of one user follow each other

	mu        sync.Mutex
	known     calls.Known
	ever      bool            // there was a connection
	doubt     bool            // an answer has left the stored list unknown; anybody.mu guards it
	transport calls.Transport // of the connection
	node      int
	app       int             // that has made it; 0: the user has
	ws        *websocket.Conn // nil: an event stream
	end       func()          // closes it; nil: there is none
	open      bool            // the node has welcomed it, and it has not ended
	said      chan told       // all frames but batches; closed at the end
}

// told is the content of a frame or an event from a node.
type told struct {
	Type, Code, Message, Session, URL, Endpoint string
	ID, Seq                                     uint64
	closed                                      error // the connection has ended
}

// talkOf is that of the user whom a call is about.
func (a *anybody) talkOf(c calls.Call) *talk {
	a.mu.Lock()
	defer a.mu.Unlock()
	o := owner{c.Tenant, c.User}
	if a.talks[o] == nil {
		a.talks[o] = &talk{}
	}
	return a.talks[o]
}

// told returns the values that the user has learned, with a token and a position in the change feed.
func (t *talk) told(token, after string) calls.Known {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := t.known
	k.Token, k.After = token, after
	return k
}

func (t *talk) leave() {
	if t.end == nil {
		return
	}
	t.end()
	for range t.said { // until the reader has ended
	}
	t.end = nil
}

// at reports whether the caller has a connection of that kind at the call's node.
func (t *talk) at(c *calls.Call, transport calls.Transport) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.end != nil && t.open && t.node == c.Node && t.app == c.App && t.transport == transport
}

// say sends a frame, and waits for its answer.
func (a *anybody) say(t *talk, c *calls.Call) answer {
	var f struct {
		Type string
		ID   uint64
	}
	if err := json.Unmarshal(c.Body, &f); err != nil {
		return answer{err: err}
	}
	if f.Type == "hello" {
		return a.hello(t, c)
	}
	if err := t.write(a.ctx, c); err != nil {
		return t.lost(err)
	}
	switch f.Type {
	case "ack":
		return answer{status: http.StatusNoContent}
	case "ping":
		return t.await("pong", 0)
	}
	return t.await("done", f.ID)
}

// hello begins a connection.
func (a *anybody) hello(t *talk, c *calls.Call) answer {
	t.leave()
	ctx, cancel := context.WithTimeout(a.ctx, callTime)
	defer cancel()
	protocol := "rollcall.v1.json"
	if c.Transport == calls.Proto {
		protocol = "rollcall.v1.proto"
	}
	url := "http://" + a.cluster.nodes[c.Node].address(clientPort) + "/v1/stream"
	ws, res, err := websocket.Dial(ctx, url, &websocket.DialOptions{Subprotocols: []string{protocol}})
	if res != nil && res.Body != nil {
		defer func() { _ = res.Body.Close() }() // it was read, or is empty
	}
	switch {
	case err != nil && res != nil && res.StatusCode >= http.StatusBadRequest:
		text, _ := io.ReadAll(res.Body) // of a refusal; empty if it fails
		got := answer{status: res.StatusCode}
		got.refused(text)
		return got
	case err != nil:
		return answer{err: err}
	}
	ws.SetReadLimit(4 << 20)
	t.begin(c, func() { _ = ws.CloseNow() }, func() (told, error) {
		_, payload, err := ws.Read(context.Background()) // ends with the connection
		if err != nil {
			return told{}, err
		}
		return decode(c.Transport, payload)
	})
	t.ws = ws
	if err := t.write(ctx, c); err != nil {
		return t.lost(err)
	}
	return t.await("welcome", 0)
}

// write sends a frame in the encoding of its transport.
func (t *talk) write(ctx context.Context, c *calls.Call) error {
	if c.Transport == calls.JSON {
		return t.ws.Write(ctx, websocket.MessageText, c.Body)
	}
	f, err := calls.Frame(c.Body)
	if err != nil {
		return err
	}
	payload, err := f.MarshalVT()
	if err != nil {
		return err
	}
	return t.ws.Write(ctx, websocket.MessageBinary, payload)
}

// listen begins an event stream.
func (a *anybody) listen(t *talk, c *calls.Call) answer {
	t.leave()
	req, err := a.newRequest(c)
	if err != nil {
		return answer{err: err}
	}
	ctx, cancel := context.WithCancel(a.ctx)
	res, err := (&http.Client{Transport: a.http.Transport}).Do(req.WithContext(ctx)) // without a bound on the whole
	if err != nil {
		cancel()
		return answer{err: err}
	}
	if res.StatusCode != http.StatusOK {
		defer cancel()
		defer func() { _ = res.Body.Close() }() // it was read
		text, _ := io.ReadAll(res.Body)         // of a refusal; empty if it fails
		got := answer{status: res.StatusCode}
		got.refused(text)
		return got
	}
	lines := bufio.NewReader(res.Body)
	t.begin(c, func() { cancel(); _ = res.Body.Close() }, func() (told, error) { return event(lines) })
	return t.await("welcome", 0)
}

// event reads the next event of a stream.
func event(lines *bufio.Reader) (f told, err error) {
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			return f, err
		}
		if name, ok := strings.CutPrefix(line, "event: "); ok {
			f.Type = strings.TrimSpace(name)
		}
		if data, ok := strings.CutPrefix(line, "data: "); ok {
			return f, json.Unmarshal([]byte(data), &f)
		}
	}
}

// decode reads a frame of a node.
func decode(transport calls.Transport, payload []byte) (f told, err error) {
	if transport == calls.JSON {
		return f, json.Unmarshal(payload, &f)
	}
	var m messages.ServerFrame
	if err := m.UnmarshalVT(payload); err != nil {
		return f, err
	}
	f.ID = m.Id
	switch x := m.Frame.(type) {
	case *messages.ServerFrame_Welcome:
		f.Type, f.Session, f.URL, f.Endpoint = "welcome", x.Welcome.Session, x.Welcome.Url, x.Welcome.Endpoint
	case *messages.ServerFrame_Done:
		f.Type = "done"
	case *messages.ServerFrame_Error:
		f.Type, f.Code, f.Message = "error", x.Error.Code, x.Error.Text
	case *messages.ServerFrame_Batch:
		f.Type, f.Seq = "batch", x.Batch.Seq
	case *messages.ServerFrame_Pong:
		f.Type = "pong"
	case *messages.ServerFrame_Notice:
		f.Type, f.Code = "notice", x.Notice.Code
	default:
		return f, errors.New("a frame without content")
	}
	return f, nil
}

// begin reads frames until the connection ends.
func (t *talk) begin(c *calls.Call, end func(), next func() (told, error)) {
	said := make(chan told, 64)
	t.mu.Lock()
	t.transport, t.node, t.end, t.said, t.open, t.ever = c.Transport, c.Node, end, said, false, true
	t.app = c.App
	t.mu.Unlock()
	go func() { // ends with the connection, which leave closes and waits for
		defer close(said)
		for {
			f, err := next()
			if err != nil {
				t.mu.Lock()
				t.open = false
				t.mu.Unlock()
				said <- told{closed: err}
				return
			}
			t.mu.Lock()
			switch f.Type {
			case "welcome":
				t.open = true
				t.known = calls.Known{URL: f.URL, Session: f.Session, Endpoint: f.Endpoint}
			case "batch":
				t.known.Seq = f.Seq
			}
			t.mu.Unlock()
			if f.Type != "batch" && f.Type != "notice" {
				said <- f
			}
		}
	}()
}

// await waits for a frame with the given type and id, or for an error in its place.
func (t *talk) await(kind string, id uint64) answer {
	late := time.NewTimer(callTime)
	defer late.Stop()
	for {
		select {
		case f, ok := <-t.said:
			switch {
			case !ok || f.closed != nil:
				return t.lost(f.closed)
			case f.Type == kind && f.ID == id:
				return answer{status: http.StatusOK}
			case f.Type == "error" && (f.ID == id || f.ID == 0):
				return answer{status: front.Status(f.Code), code: f.Code, text: f.Message}
			}
		case <-late.C:
			return answer{err: fmt.Errorf("no frame %s within %s", kind, callTime)}
		}
	}
}

// lost returns the answer that the close code of an ended connection stands for.
func (t *talk) lost(err error) answer {
	t.leave()
	if err == nil {
		err = errors.New("the connection has ended")
	}
	switch code := websocket.CloseStatus(err); code {
	case -1:
		return answer{err: err}
	case websocket.StatusNormalClosure:
		return answer{status: http.StatusOK}
	case 4503:
		return answer{status: http.StatusServiceUnavailable, code: "going_away", text: err.Error()}
	case 4429:
		return answer{status: http.StatusTooManyRequests, code: "rate_limited", text: err.Error()}
	case websocket.StatusInternalError:
		return answer{status: http.StatusInternalServerError, code: "internal", text: err.Error()}
	default:
		return answer{status: http.StatusBadRequest, code: fmt.Sprintf("close %d", code), text: err.Error()}
	}
}
