package calls

import (
	"net/url"
	"strings"
	"time"

	"rollcall/presence"
)

// action is a Microsoft Graph action on a presence, such as setPresence.
type action struct {
	name string
	make func(*maker) (body object, keeps map[string]string)
}

var actions = []action{
	{"setPresence", func(m *maker) (object, map[string]string) {
		b := m.graphState(presence.CheckAppSession, presence.MinAppSession, presence.MaxAppSession)
		b["sessionId"] = m.id(presence.MaxSessionID, idText)
		return b, nil
	}},
	{"clearPresence", func(m *maker) (object, map[string]string) {
		return object{"sessionId": m.id(presence.MaxSessionID, idText)}, nil
	}},
	{"setUserPreferredPresence", func(m *maker) (object, map[string]string) {
		s := m.graphState(presence.CheckPreferred, time.Hour, presence.MaxPreferred)
		return s, hides(s)
	}},
	{"clearUserPreferredPresence", nothing(hides(nil))},
	{"setStatusMessage", (*maker).statusMessage},
	{"setManualLocation", graphLocation(presence.Manual)},
	{"setAutomaticLocation", graphLocation(presence.Automatic)},
	{"clearAutomaticLocation", nothing(map[string]string{Location + presence.Automatic.String(): ""})},
	{"clearLocation", nothing(map[string]string{
		Location + presence.Automatic.String(): "", Location + presence.Manual.String(): "",
	})},
}

func nothing(keeps map[string]string) func(*maker) (object, map[string]string) {
	return func(m *maker) (object, map[string]string) {
		if m.often(5) {
			return object{}, keeps
		}
		return nil, keeps
	}
}

func (m *maker) graphState(legal func(presence.Availability, presence.Activity) error, least, most time.Duration) object {
	p := pick(m, pairs(legal))
	b := object{"availability": m.word(p.availability), "activity": m.word(p.activity)}
	m.maybe(b, "expirationDuration", m.lasting(least, most))
	return b
}

func graphLocation(layer presence.Layer) func(*maker) (object, map[string]string) {
	return func(m *maker) (object, map[string]string) {
		says, keeps := m.location(layer.String())
		b := object{"workLocationType": says["locationType"]}
		if id, ok := says["placeId"]; ok {
			b["placeId"] = id
		}
		return b, keeps
	}
}

func (m *maker) statusMessage() (object, map[string]string) {
	text := ""
	if !m.often(1) {
		text = m.text(presence.MaxNoteRunes, presence.MaxNoteBytes, legalNote)
	}
	message := object{"content": text}
	m.maybe(message, "contentType", m.word("Text"))
	status := object{"message": message}
	m.maybe(status, "publishedDateTime", pick(m, past)) // a client may echo what it has read; nodes set this field themselves
	if m.often(4) {
		at := object{"dateTime": pick(m, []string{"2090-01-01T00:00:00", "2096-02-29T23:59:59.9999999", "9999-12-30T00:00:00Z"})}
		m.maybe(at, "timeZone", pick(m, []string{"UTC", "Pacific Standard Time", "w. europe standard time", "Asia/Kathmandu", ""}))
		status["expiryDateTime"] = at
	}
	return object{"statusMessage": status}, map[string]string{Note: text}
}

var versions = []string{"/v1.0/", "/beta/"}

// act returns a call that posts an action to a presence.
func (m *maker) act(a action) Call {
	c := m.somebodys(Call{Transport: HTTP, Method: "POST"})
	body, keeps := a.make(m)
	c.Path, c.Keeps = pick(m, versions)+m.presence(&c)+"/"+m.word(a.name), keeps
	if body != nil {
		c.Body = encode(body)
	}
	return c
}

// presence returns one of the paths to the presence of the call's user, at random.
func (m *maker) presence(c *Call) string {
	forms := []string{"users/{{guid}}/presence", "users('{{guid}}')/presence", "communications/presences/{{guid}}"}
	if c.App == 0 {
		forms = append(forms, "me/presence")
	}
	return pick(m, forms)
}

// directory lists the paths that need a user directory, which a node may lack.
var directory = []string{
	"me", "me/photo", "me/photo/$value", "users", "users/{{guid}}", "users/{{guid}}/photo", "users/{{guid}}/photo/$value",
	"me/photos/48x48", "me/photos/48x48/$value", "users/{{guid}}/photos/48x48", "users/{{guid}}/photos/48x48/$value", "me/people",
	"me/memberOf", "me/memberOf/group", "me/transitiveMemberOf", "me/transitiveMemberOf/group",
	"users/{{guid}}/memberOf", "users/{{guid}}/memberOf/group", "users/{{guid}}/transitiveMemberOf", "users/{{guid}}/transitiveMemberOf/group",
	"groups", "groups/{{guid}}", "groups/{{guid}}/members", "groups/{{guid}}/members/user", "groups/{{guid}}/members/group",
	"groups/{{guid}}/transitiveMembers", "groups/{{guid}}/transitiveMembers/user", "groups/{{guid}}/transitiveMembers/group",
}

// graph holds a generator for each kind of Graph request.
var graph = func() []func(*maker) Call {
	all := []func(*maker) Call{
		func(m *maker) Call {
			c := m.somebodys(Call{Transport: HTTP, Method: "GET"})
			c.Path = pick(m, versions) + m.presence(&c)
			return c
		},
		func(m *maker) Call {
			ids := []string{}
			for range m.size(1, 650) {
				ids = append(ids, GUID(m.IntN(m.users)))
			}
			c := m.somebodys(Call{Transport: HTTP, Method: "POST", Body: encode(object{"ids": ids})})
			c.Path = pick(m, versions) + m.word("communications") + "/getPresencesByUserId"
			return c
		},
		func(m *maker) Call {
			ids := make([]string, m.size(1, 20)) // more ids would not fit into a URL
			for i := range ids {
				ids[i] = "'" + GUID(m.IntN(m.users)) + "'"
			}
			q := url.Values{"$filter": {"id in (" + strings.Join(ids, ",") + ")"}}
			c := m.somebodys(Call{Transport: HTTP, Method: "GET"})
			c.Path = pick(m, versions) + "communications/presences?" + q.Encode()
			return c
		},
		func(m *maker) Call {
			return Call{Transport: HTTP, User: m.IntN(m.users), Method: "GET", Path: pick(m, versions) + "$metadata"}
		},
		func(m *maker) Call {
			c := m.somebodys(Call{Transport: HTTP, Method: "GET"})
			c.Path = pick(m, versions) + "subscriptions"
			return c
		},
		func(m *maker) Call {
			return Call{Transport: HTTP, User: m.IntN(m.users), Method: "GET", Path: pick(m, versions) + pick(m, directory)}
		},
	}
	for _, a := range actions {
		all = append(all, func(m *maker) Call { return m.act(a) })
	}
	return all
}()

// batch returns a batch of up to 20 requests of one caller. A request may depend on the preceding one.
func (m *maker) batch() Call {
	b := m.somebodys(Call{Transport: HTTP, Method: "POST", Path: pick(m, versions) + "$batch"})
	for range m.size(1, 20) {
		c := pick(m, graph)(m)
		if b.App > 0 && strings.Contains(c.Path, "/me") || len(c.Body) > 2<<10 {
			continue // an application has no /me, and the whole batch must fit in 64 KiB
		}
		c.User, c.App, c.Depends = b.User, b.App, m.often(2)
		if c.Body != nil {
			c.Header = map[string]string{"Content-Type": "application/json"}
		}
		b.Batch = append(b.Batch, c)
	}
	if len(b.Batch) == 0 {
		b.Batch = []Call{{Transport: HTTP, User: b.User, App: b.App, Method: "GET", Path: "/v1.0/users/{{guid}}/presence"}}
	}
	return b
}

// apps is the number of applications that make calls.
const apps = 4

// somebodys assigns a call to a random user. The caller is that user or an application.
func (m *maker) somebodys(c Call) Call {
	c.User = m.IntN(m.users)
	if m.often(4) {
		c.App = 1 + m.IntN(apps)
	}
	return c
}
