package native

import (
	"crypto/rand"
	"net/http"
	"strings"
	"sync"
	"time"

	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/messages"
)

// ticketLife is how long a ticket waits for its stream.
const ticketLife = time.Minute

var errTicket = &messages.Error{Code: auth.ErrInvalid.Code, Text: "the ticket is not of this node, or its time is over: ask for another one"}

// tickets stand in for tokens where a client cannot send a header, as a
// browser's EventSource. They are in URLs, which end up in logs. So one opens a
// stream within a minute, and from then on only for whoever has read that stream:
// EventSource, which connects again by itself, names the last event that it saw.
type tickets struct {
	mu    sync.Mutex
	given map[string]*ticket
	most  int // given before the next look for old ones
}

type ticket struct {
	id      *auth.Identity
	until   time.Time
	session string // of the stream that it has opened, in the ids of its events
}

// leastTickets are too few to look for old ones among.
const leastTickets = 1000

func (t *tickets) give(id *auth.Identity, now time.Time) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.given) >= t.most {
		for text, one := range t.given {
			if !now.Before(one.until) {
				delete(t.given, text)
			}
		}
		t.most = max(leastTickets, 2*len(t.given))
	}
	if t.given == nil {
		t.given = make(map[string]*ticket)
	}
	text := rand.Text()
	t.given[text] = &ticket{id: id, until: earlier(now.Add(ticketLife), id.Expires)}
	return text
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// holder says whose a ticket is. last is the last event that the client has seen.
func (t *tickets) holder(text, last string, now time.Time) (*auth.Identity, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	one := t.given[text]
	if one == nil || !now.Before(one.until) || one.session != "" && !strings.HasPrefix(last, one.session+"/") {
		return nil, errTicket
	}
	return one.id, nil
}

// opened says which stream a ticket has opened. It lasts as long as its token.
func (t *tickets) opened(text, session string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if one := t.given[text]; one != nil {
		one.session, one.until = session, one.id.Expires
	}
}

func (t *tickets) drop(text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.given, text)
}

// serveTicket gives a ticket for an event stream at this node.
func (a *API) serveTicket(w http.ResponseWriter, r *http.Request) {
	id, err := a.front.Authenticate(r)
	if err == nil {
		err = readsOthers(id)
	}
	if err == nil {
		err = a.front.TakeQuery(id)
	}
	if err != nil {
		front.WriteError(w, err)
		return
	}
	text := a.tickets.give(id, a.front.Now())
	front.WriteJSON(w, http.StatusOK, struct {
		Ticket  string `json:"ticket"`
		URL     string `json:"url"`
		ValidMS int64  `json:"validMs"`
	}{text, a.front.Base + "/v1/events?ticket=" + text, ticketLife.Milliseconds()})
}
