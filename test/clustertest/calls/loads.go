package calls

import (
	"fmt"
	"strings"

	"rollcall/presence"
)

// loads generate calls that are each valid, but stress a node by their number or size.
var loads = []func(*maker) []Call{(*maker).crowd, (*maker).fewFiles, (*maker).strictTenants, (*maker).newSessions}

// heavy is the number of entries at the start of loads that take long to run.
const heavy = 2

// The users and tenants that the loads use.
const (
	crowdFirst  = 10_000 // number of the first user
	crowdSize   = 128
	muchFirst   = 11_000
	muchSize    = 350    // number of users whose calendars together exceed one storage file
	strictFirst = 1000   // number of the first tenant
	strictSize  = 180    // number of tenants whose policies together exceed one message between nodes
	churnedUser = 20_000 // the user for whom each call creates a new application session
	churnTimes  = 60     // more sessions than a user may have
)

// crowd gives many users full calendars, then makes a small change for all of them at once.
func (m *maker) crowd() []Call {
	return []Call{
		m.calendars(crowdFirst, crowdSize),
		m.publishes(Call{User: crowdFirst, Times: crowdSize, Spread: Users, AtOnce: crowdSize}, app("pbx", "Available")),
		m.publishes(Call{User: crowdFirst, Times: crowdSize, Spread: Users, AtOnce: crowdSize}, app("pbx", "Away")),
	}
}

// fewFiles restarts a node with a low open-file limit and many connections, and makes it store a lot of data. The node
// gets no other calls meanwhile.
func (m *maker) fewFiles() []Call {
	few, much, enough := m.fault(Few), m.calendars(muchFirst, muchSize), m.fault(Restart)
	much.Node, enough.Node = (few.Node+1)%Nodes, few.Node
	return []Call{few, much, enough}
}

// strictTenants gives many tenants a maximum-size policy that hides their users, then wipes a node, which must
// fetch all these policies again.
func (m *maker) strictTenants() []Call {
	tenants := make([]string, presence.MaxFederation)
	for i := range tenants {
		tenants[i] = TenantID(5000 + i)
	}
	rules := object{"privacyMode": true, "federation": "blockList", "tenants": tenants}
	note := Call{User: crowdFirst, Tenant: strictFirst, Times: strictSize, Spread: Tenants, AtOnce: 20}
	return []Call{
		{
			Transport: HTTP, Node: m.IntN(Nodes), App: 1, User: crowdFirst, Tenant: strictFirst, Times: strictSize, Spread: Tenants, AtOnce: 12,
			Method: "PUT", Path: policyPath, Body: encode(rules), Keeps: map[string]string{Hidden: "true"},
		},
		m.publishes(note, object{"source": "note", "note": "for us alone"}),
		m.fault(Wipe),
	}
}

// newSessions publishes application sessions, with a new session id in each call.
func (m *maker) newSessions() []Call {
	return []Call{m.publishes(Call{User: churnedUser, Times: churnTimes, Spread: Keys}, app("{{number}}", "Available"))}
}

func app(key, availability string) object {
	return object{"source": "app", "key": key, "availability": availability}
}

// calendars publishes, for count users, a calendar of nearly the maximum request size: every Friday off, with an
// automatic reply.
func (m *maker) calendars(first, count int) Call {
	entries := make([]object, 52)
	for i := range entries {
		day := fmt.Sprintf("2090-%02d-%02d", 1+i%12, 1+i/12)
		entries[i] = object{
			"kind": "outOfOffice", "start": day + "T00:00:00Z", "end": day + "T23:59:59Z",
			"message": strings.Repeat("I do not work on Fridays. ", 42),
		}
	}
	return m.publishes(Call{User: first, Times: count, Spread: Users, AtOnce: 8}, object{"source": "calendar", "entries": entries})
}

// publishes returns a call in which an application publishes a source for the call's user.
func (m *maker) publishes(c Call, says object) Call {
	says["user"] = "{{user}}"
	c.App, c.Node, c.Transport, c.Method, c.Path, c.Body = 1, m.IntN(Nodes), HTTP, "POST", "/v1/publish", encode(says)
	return c
}
