package calls

import (
	"maps"
	"net/url"
	"time"

	"rollcall/presence"
)

// frames holds a generator for each type of WebSocket frame that a client may send after its hello.
var frames = map[string]func(*maker) (object, map[string]string){
	"publish": func(m *maker) (object, map[string]string) {
		f, keeps := m.source(pick(m, kinds))
		if m.often(2) {
			f["user"] = "{{user}}"
		}
		return f, keeps
	},
	"watch": func(m *maker) (object, map[string]string) {
		if m.often(2) {
			return object{"watchList": m.people(0, 200)}, nil
		}
		f := object{}
		m.maybe(f, "add", m.people(0, 200))
		m.maybe(f, "remove", m.people(0, 5))
		m.maybe(f, "replace", m.often(5))
		return f, nil
	},
	"unwatch": func(m *maker) (object, map[string]string) { return object{"users": m.people(0, 200)}, nil },
	"ack":     func(*maker) (object, map[string]string) { return object{"seq": "{{seq}}"}, nil },
	"activity": func(m *maker) (object, map[string]string) {
		return object{"active": m.often(5), "asleep": m.often(5)}, nil
	},
	"token": func(*maker) (object, map[string]string) { return object{"token": "{{token}}"}, nil },
	"ping": func(m *maker) (object, map[string]string) {
		f := object{}
		m.maybe(f, "quiet", m.often(5))
		return f, nil
	},
	"hello": nil, // sent separately, to begin a connection
	"bye":   nil, // sent separately, to end a connection
}

// unanswered is the set of frame types that are sent without an id.
var unanswered = map[string]bool{"ack": true, "ping": true, "hello": true}

var devices = []string{presence.Desktop.String(), presence.Web.String(), presence.Mobile.String()}

// endpoints are the endpoint ids in use. There are few, because a user may have only 20.
var endpoints = []string{"e", "tab-1", "AZ.az:09_-endpoint-endpoint-endpoint-endpoint-endpoint-endpoint-"}

// Hello returns a default hello frame, for a conversation that has none.
func Hello() []byte {
	return encode(object{"type": "hello", "token": "{{token}}", "endpoint": endpoints[0]})
}

// conversation returns the calls of one connection: a WebSocket in either encoding, or an event stream with its HTTP
// requests.
func (m *maker) conversation() []Call {
	c := Call{Node: m.IntN(Nodes), User: m.IntN(m.users)}
	if m.often(2) {
		c.App = apps + 1 + c.User // one application per user, or their connections would supersede each other
	}
	switch m.IntN(3) {
	case 0:
		return m.events(c)
	case 1:
		c.Transport = JSON
	default:
		c.Transport = Proto
	}
	return m.socket(c)
}

func (m *maker) socket(c Call) []Call {
	m.room = 12 << 10
	defer func() { m.room = bodyRoom }()
	hello := object{"token": "{{token}}", "endpoint": pick(m, endpoints)}
	m.maybe(hello, "device", m.word(pick(m, devices)))
	m.maybe(hello, "lazyAcks", true)
	if c.App == 0 && m.often(3) {
		state, _ := sources["client"](m)
		maps.Copy(hello, state)
	}
	if m.often(2) {
		hello["watchList"] = m.people(0, 200)
	}
	list := []Call{frame(c, "hello", hello, nil, 0)}
	count := m.size(1, 12)
	for i := range count {
		kind := pick(m, frameTypes)
		if frames[kind] == nil {
			continue
		}
		body, keeps := frames[kind](m)
		if c.App > 0 && kind == "publish" {
			body, keeps = m.source(pick(m, kinds[1:]))
			body["user"] = "{{user}}"
		}
		list = append(list, frame(c, kind, body, keeps, i+1))
	}
	ending := m.IntN(3)
	if ending > 0 && c.App == 0 && m.often(4) {
		lasts := m.size(1, int(2*presence.MaxBackground/time.Millisecond))
		list = append(list, frame(c, "activity", object{"asleep": true, "backgroundMs": lasts}, nil, count+1))
	}
	switch ending {
	case 0:
		list = append(list, frame(c, "bye", object{}, nil, count+1))
	case 1: // reconnect and resume the session
		hello["session"], hello["ack"] = "{{session}}", "{{seq}}"
		list = append(list, frame(c, "hello", hello, nil, 0))
	}
	return list
}

func frame(c Call, kind string, body object, keeps map[string]string, id int) Call {
	body["type"] = kind
	if !unanswered[kind] {
		body["id"] = id
	}
	c.Body, c.Keeps = encode(body), keeps
	return c
}

// events returns a call that opens an event stream, followed by its client's HTTP requests.
func (m *maker) events(c Call) []Call {
	c.Method = "GET"
	q := url.Values{"endpoint": {pick(m, endpoints)}}
	if m.often(7) {
		q.Set("device", m.word(pick(m, devices)))
	}
	if m.often(5) {
		q["watch"] = m.people(1, 50)
	}
	c.Transport, c.Path = Events, "/v1/events?"+q.Encode()
	list := []Call{c}
	for range m.size(1, 5) {
		r := Call{Transport: HTTP, Node: c.Node, User: c.User, App: c.App, Method: "POST"}
		switch m.IntN(3) {
		case 0:
			if c.App > 0 {
				continue // an application has no device
			}
			says, _ := m.source("client")
			says["endpoint"] = "{{endpoint}}"
			m.maybe(says, "device", m.word(pick(m, devices)))
			r.Path, r.Body = "/v1/publish", encode(says)
		case 1:
			w := object{"url": "{{url}}"}
			m.maybe(w, "add", m.people(0, 200))
			m.maybe(w, "remove", m.people(0, 5))
			m.maybe(w, "replace", m.often(5))
			r.Path, r.Body = "/v1/watch", encode(w)
		default:
			r.Path, r.Body = "{{url}}ack", encode(object{"seq": "{{seq}}"})
		}
		list = append(list, r)
	}
	if m.often(5) {
		c.Header = map[string]string{"Last-Event-ID": "{{session}}/{{seq}}"}
		list = append(list, c)
	}
	return list
}
