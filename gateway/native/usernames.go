package native

import (
	"sync"

	"rollcall/actors"
	"rollcall/gateway/auth"
	"rollcall/gateway/front"
	"rollcall/messages"
	"rollcall/presence"
)

// namedItem is an item of a read.
type namedItem struct {
	messages.ItemJSON
	UserName string `json:"userName,omitempty"`
}

// maxUserNames leaves room, beside a full list, for names whose watch was refused.
const maxUserNames = 2 * presence.MaxTargets

// userNames are the names by which one connection has called users. Nil has none.
type userNames struct {
	mu    sync.Mutex
	names map[presence.UserID]string
}

func newUserNames(id *auth.Identity, named []string) *userNames {
	if !id.ByName {
		return nil
	}
	return &userNames{names: front.UserNames(id, named)}
}

// watch follows a change of the list; added is c.Add as the client wrote it.
func (n *userNames) watch(id *auth.Identity, c actors.WatchChange, added []string) {
	if !id.ByName {
		return
	}
	more := front.UserNames(id, added)
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.Replace || n.names == nil {
		n.names = make(map[presence.UserID]string)
	}
	for _, u := range c.Remove {
		delete(n.names, u)
	}
	for u, name := range more {
		if len(n.names) < maxUserNames {
			n.names[u] = name
		}
	}
}

func (n *userNames) of(u presence.UserID) string {
	if n == nil {
		return ""
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.names[u]
}

// appendTo puts the user's name into the JSON item at the end of b.
func (n *userNames) appendTo(b []byte, u presence.UserID) []byte {
	name := n.of(u)
	if name == "" {
		return b
	}
	b = append(b[:len(b)-1], `,"userName":`...)
	return append(append(b, plain(name)...), '}')
}
