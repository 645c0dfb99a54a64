package calls

import (
	"fmt"
	"strings"

	"rollcall/presence"
)

// loads are calls that weigh by their number or size; each is legal by itself.
var loads = []func(*maker) []Call{(*maker).crowd, (*maker).fewFiles, (*maker).strictTenants, (*maker).newSessions}

// heavy are the first of them, which take a machine some time.
const heavy = 2

// The users of the loads.
const (
	crowdFirst  = 10_000 // user
	crowdSize   = 128
	muchFirst   = 11_000
	muchSize    = 350    // their calendars are more than a node keeps in one file
	strictFirst = 1000   // tenant
	strictSize  = 180    // their policies together are more than nodes send each other at once
	churnedUser = 20_000 // for whom applications make a new session with each call
	churnTimes  = 60     // more than applications may keep
)

// crowd are many people with full calendars, for whom something small changes at
// once.
func (m *maker) crowd() []Call {
	return []Call{
		m.calendars(crowdFirst, crowdSize),
		m.publishes(Call{User: crowdFirst, Times: crowdSize, Spread: Users, AtOnce: crowdSize}, app("pbx", "Available")),
		m.publishes(Call{User: crowdFirst, Times: crowdSize, Spread: Users, AtOnce: crowdSize}, app("pbx", "Away")),
	}
}

// fewFiles is a node that may open few files, gets many connections, and has to
// store much. It takes no other calls meanwhile.
func (m *maker) fewFiles() []Call {
	few, much, enough := m.fault(Few), m.calendars(muchFirst, muchSize), m.fault(Restart)
	much.Node, enough.Node = (few.Node+1)%Nodes, few.Node
	return []Call{few, much, enough}
}

// strictTenants are many with policies of the largest size, which hide their
// users, and a node that knows none of them.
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

// newSessions are applications that name a session anew with each call.
func (m *maker) newSessions() []Call {
	return []Call{m.publishes(Call{User: churnedUser, Times: churnTimes, Spread: Keys}, app("{{number}}", "Available"))}
}

func app(key, availability string) object {
	return object{"source": "app", "key": key, "availability": availability}
}

// calendars are those of people who do not work on Fridays, with an automatic
// reply: nearly as large as one call may be.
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

// publishes is a call by which an application publishes for its user.
func (m *maker) publishes(c Call, says object) Call {
	says["user"] = "{{user}}"
	c.App, c.Node, c.Transport, c.Method, c.Path, c.Body = 1, m.IntN(Nodes), HTTP, "POST", "/v1/publish", encode(says)
	return c
}
