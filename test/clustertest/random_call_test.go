package clustertest

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"rollcall/test/clustertest/calls"
)

// answer is the result of a call.
type answer struct {
	status int    // that of HTTP, for frames that of their code; 0: there was none
	code   string // of an error, in the native protocol's words
	text   string
	err    error // why there was no answer
	retry  time.Duration
	began  time.Time
}

// make makes a call for the number-th time, and records any fault in its answer.
func (a *anybody) make(c *calls.Call, number int) answer {
	t := a.talkOf(c.Fill(number, &calls.Known{}))
	t.turn.Lock()
	defer t.turn.Unlock()
	began := time.Now()
	got := a.connect(t, c)
	known := t.told(a.tokenOf(c), a.place())
	f := c.Fill(number, &known)
	a.remember(&f)
	if got.status == http.StatusOK {
		got = a.pass(t, &f)
	}
	got.began = began
	if f.Batch != nil && got.status == http.StatusOK {
		a.judgeBatch(&f, got)
	} else {
		a.judge(&f, got)
	}
	return got
}

// connect opens the connection that a call needs, unless the user has it.
func (a *anybody) connect(t *talk, c *calls.Call) answer {
	first := calls.Call{Node: c.Node, Transport: c.Transport, Tenant: c.Tenant, User: c.User, App: c.App}
	switch whole := c.Whole(); {
	case c.Transport == calls.JSON || c.Transport == calls.Proto:
		if strings.Contains(string(c.Body), `"type":"hello"`) || t.at(c, c.Transport) {
			return answer{status: http.StatusOK}
		}
		first.Body = calls.Hello()
	case c.Transport == calls.HTTP && (strings.Contains(whole, "{{endpoint}}") || strings.Contains(whole, "{{url}}")):
		if t.at(c, calls.Events) {
			return answer{status: http.StatusOK}
		}
		first.Transport, first.Method, first.Path = calls.Events, http.MethodGet, "/v1/events?endpoint=e"
	default:
		return answer{status: http.StatusOK}
	}
	k := t.told(a.tokenOf(c), "")
	first = first.Fill(0, &k)
	return a.pass(t, &first)
}

// pass makes a call by its transport.
func (a *anybody) pass(t *talk, c *calls.Call) answer {
	switch c.Transport {
	case calls.JSON, calls.Proto:
		return a.say(t, c)
	case calls.Events:
		return a.listen(t, c)
	default:
		return a.request(c)
	}
}

// remember keeps the calls made last, for the report of a node's end.
func (a *anybody) remember(c *calls.Call) {
	const most = 20
	a.mu.Lock()
	defer a.mu.Unlock()
	a.recent = append(a.recent, c.String())
	a.recent = a.recent[max(0, len(a.recent)-most):]
}

func (a *anybody) place() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.after
}

// request makes one HTTP request.
func (a *anybody) request(c *calls.Call) answer {
	req, err := a.newRequest(c)
	if err != nil {
		return answer{err: err}
	}
	res, err := a.http.Do(req)
	if err != nil {
		return answer{err: err}
	}
	defer func() { _ = res.Body.Close() }() // it was read, or is read no more
	got := answer{status: res.StatusCode}
	if strings.Contains(c.Path, "follow=true") && res.StatusCode == http.StatusOK {
		line := make([]byte, 1) // it goes on until we leave
		_, got.err = io.ReadFull(res.Body, line)
		return got
	}
	text, err := io.ReadAll(res.Body)
	if err != nil {
		return answer{err: err}
	}
	got.refused(text)
	if strings.HasPrefix(c.Path, "/v1/changes") && got.status == http.StatusOK {
		a.followed(text)
	}
	return got
}

func (a *anybody) newRequest(c *calls.Call) (*http.Request, error) {
	port := clientPort
	if c.Transport == calls.Admin {
		port = adminPort
	}
	url := c.Path
	if !strings.HasPrefix(url, "http") {
		url = "http://" + a.cluster.nodes[c.Node].address(port) + url
	}
	body := []byte(c.Body)
	if c.Batch != nil {
		body = c.BatchBody()
	}
	if c.Packed {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		if _, err := w.Write(body); err != nil {
			return nil, err
		}
		if err := w.Close(); err != nil {
			return nil, err
		}
		body = packed.Bytes()
	}
	req, err := http.NewRequestWithContext(a.ctx, c.Method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	for name, value := range c.Header {
		req.Header.Set(name, value)
	}
	if c.Packed {
		req.Header.Set("Content-Encoding", "gzip")
	}
	token := operatorToken
	if c.Transport != calls.Admin {
		token = a.tokenOf(c)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	return req, nil
}

// followed keeps the last place of the change feed.
func (a *anybody) followed(lines []byte) {
	at := bytes.LastIndex(lines, []byte(`{"token":"`))
	if at < 0 {
		return
	}
	var line struct{ Token string }
	if json.NewDecoder(bytes.NewReader(lines[at:])).Decode(&line) == nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.after = line.Token
	}
}

// refused reads the error in a body, of either API.
func (got *answer) refused(text []byte) {
	got.text = string(text)
	var body struct {
		Error struct {
			Code         string
			InnerError   struct{ Code string }
			RetryAfterMs int64
		}
	}
	if json.Unmarshal(text, &body) == nil {
		got.code = cmp.Or(body.Error.InnerError.Code, body.Error.Code)
		got.retry = time.Duration(body.Error.RetryAfterMs) * time.Millisecond
	}
}

// judgeBatch looks at the answer to each request of a batch.
func (a *anybody) judgeBatch(c *calls.Call, got answer) {
	var all struct {
		Responses []struct {
			ID     string
			Status int
			Body   json.RawMessage
		}
	}
	err := json.Unmarshal([]byte(got.text), &all)
	if err == nil && len(all.Responses) != len(c.Batch) {
		err = errors.New("not every request is answered")
	}
	if err != nil {
		a.find(wrongAnswer, "", "%s\n\tis answered %s: %v", c, got.text, err)
		return
	}
	for _, r := range all.Responses {
		i, err := strconv.Atoi(r.ID)
		if err != nil || i >= len(c.Batch) {
			a.find(wrongAnswer, "", "%s\n\tis answered for a request %q", c, r.ID)
			continue
		}
		one := c.Batch[i]
		one.Node = c.Node
		item := answer{status: r.Status, began: got.began}
		item.refused(r.Body)
		a.judge(&one, item)
	}
}

// tokenOf returns the access token of the caller.
func (a *anybody) tokenOf(c *calls.Call) string {
	claims := map[string]any{"oid": calls.GUID(c.User), "scp": "Presence.Read Presence.Read.All Presence.ReadWrite"}
	if c.App > 0 {
		claims = map[string]any{
			"oid": calls.GUID(1<<40 + c.App), "azp": "application-" + strconv.Itoa(c.App), "idtyp": "app", "roles": []string{
				"Presence.Read.All", "Presence.ReadWrite.All", "Presence.Sources.ReadWrite.All",
				"Presence.Changes.Read.All", "Presence.Policy.ReadWrite.All", "Presence.Devices.Read.All",
			},
		}
	}
	return a.cluster.issuer.sign(calls.TenantID(c.Tenant), 0, claims)
}
