package calls

import (
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"rollcall/presence"
)

var native = []func(*maker) Call{
	(*maker).publish, (*maker).publish, (*maker).publish,
	func(m *maker) Call {
		c := m.somebodys(Call{Transport: HTTP, Method: "GET", Path: "/v1/presence?user={{user}}"})
		for _, name := range m.people(0, 20) {
			c.Path += "&user=" + url.QueryEscape(name)
		}
		return c
	},
	func(m *maker) Call {
		return m.somebodys(Call{Transport: HTTP, Method: "POST", Path: "/v1/presence", Body: encode(object{"users": m.colleagues(650)})})
	},
	func(m *maker) Call {
		return Call{Transport: HTTP, User: m.IntN(m.users), Method: "GET", Path: "/v1/me/blocks"}
	},
	func(m *maker) Call {
		return m.somebodys(Call{Transport: HTTP, Method: "POST", Path: "/v1/ticket"})
	},
	func(m *maker) Call {
		return Call{Transport: HTTP, User: m.IntN(m.users), Method: "GET", Path: "/v1/me/settings"}
	},
	func(m *maker) Call {
		return Call{Transport: HTTP, User: m.IntN(m.users), Method: "PUT", Path: "/v1/me/settings", Body: encode(object{"lastSeen": m.often(2)})}
	},
	func(m *maker) Call {
		return m.somebodys(Call{Transport: HTTP, Method: "POST", Path: "/v1/ids", Body: encode(object{"users": m.colleagues(650)})})
	},
	func(m *maker) Call { return m.own("PUT", "settings", object{"agreed": m.often(2)}) },
	func(m *maker) Call { return m.own("GET", "working-hours", nil) },
	func(m *maker) Call {
		period := object{"days": []string{time.Weekday(m.IntN(7)).String()}, "start": pick(m, []string{"00:00", "22:30"}), "end": pick(m, []string{"06:00", "24:00"})}
		m.maybe(period, "location", pick(m, []string{"office", "remote"}))
		hours := object{"timeZone": pick(m, []string{"UTC", "Europe/Berlin"}), "periods": []object{period}[:m.IntN(2)], "showReturn": m.often(5)}
		c := m.own("PUT", "working-hours", hours)
		c.Keeps = map[string]string{Timed: "true"}
		return c
	},
	func(m *maker) Call { return m.own("GET", "leave", nil) },
	read("/v1/me/profile"),
	func(m *maker) Call { return m.own("GET", "plans", nil) },
	func(m *maker) Call { // it does not begin during the run, which checks the stored status and note
		return m.own("PUT", "plans/a", object{"id": "a", "start": "P2D", "end": "P3D", "availability": "Busy", "showEnd": m.often(2), "note": "planned"})
	},
	func(m *maker) Call { return m.own("DELETE", "plans/a", nil) },
	func(m *maker) Call {
		return m.somebodys(Call{Transport: HTTP, Method: "GET", Path: "/v1/presence?times=true&user={{user}}"})
	},
	func(m *maker) Call {
		return Call{Transport: HTTP, Method: "GET", Path: "/v1/presence?devices=true&user={{user}}", User: m.IntN(m.users), App: 1 + m.IntN(apps)}
	},
	read("/v1/me"), read("/v1/people?q=a"), read("/v1/people/{{guid}}"), read("/v1/people/{{guid}}/photo"),
	read("/v1/groups"), read("/v1/groups/{{guid}}"), read("/v1/groups/{{guid}}/members"),
	func(m *maker) Call { return m.block("PUT", "true") },
	func(m *maker) Call { return m.block("DELETE", "") },
	func(m *maker) Call { return m.favourites("GET", "") },
	func(m *maker) Call { return m.favourites("PUT", "/"+url.PathEscape(MRI(m.IntN(m.users)))) },
	func(m *maker) Call { return m.favourites("DELETE", "/"+url.PathEscape(MRI(m.IntN(m.users)))) },
	func(m *maker) Call {
		path := "/v1/changes"
		q := url.Values{}
		switch m.IntN(3) {
		case 0:
			q.Set("after", "start")
		case 1:
			path += "?after={{after}}"
		}
		if m.often(3) {
			q.Set("follow", "true")
		}
		if m.often(3) {
			q.Set("checkpoints", "true")
		}
		c := Call{Transport: HTTP, App: 1 + m.IntN(apps), Method: "GET"}
		switch m.IntN(3) {
		case 0:
			q["user"] = m.colleagues(20)
		case 1:
			c.Method, c.Body = "POST", encode(object{"users": m.colleagues(650)})
		}
		if text := q.Encode(); text != "" {
			path += string("?&"[strings.Count(path, "?")]) + text
		}
		c.Path = path
		return c
	},
	func(m *maker) Call {
		return Call{Transport: HTTP, Method: "GET", Path: pick(m, []string{"/livez", "/readyz"})}
	},
	func(m *maker) Call {
		q := url.Values{"viewer": {m.somebody()}, "if": []string{"blocked", "policy idleAfter=1s"}[:m.IntN(3)]}
		return Call{Transport: HTTP, User: m.IntN(m.users), Method: "GET", Path: "/v1/explain?" + q.Encode()}
	},
	(*maker).policy,
	func(m *maker) Call {
		return Call{Transport: HTTP, Tenant: 1 + m.IntN(5), App: 1, Method: "GET", Path: policyPath}
	},
}

// colleagues returns random users of the caller's own tenant.
func (m *maker) colleagues(most int) (list []string) {
	for range m.size(1, most) {
		list = append(list, MRI(m.IntN(m.users)))
	}
	return list
}

// publish returns a call that publishes a random source over HTTP.
func (m *maker) publish() Call {
	c := m.somebodys(Call{Transport: HTTP, Method: "POST", Path: "/v1/publish", Packed: m.often(2)})
	says, keeps := m.source(pick(m, kinds[1:]))
	if c.App > 0 {
		says["user"] = "{{user}}"
	}
	c.Body, c.Keeps = encode(says), keeps
	return c
}

// kinds lists the source kinds in a fixed order. "client" is first; it needs an endpoint, so only calls with a
// connection use it.
var kinds = func() []string {
	all := slices.Sorted(maps.Keys(sources))
	at := slices.Index(all, "client")
	return append([]string{"client"}, slices.Delete(all, at, at+1)...)
}()

func (m *maker) favourites(method, path string) Call {
	return Call{Transport: HTTP, User: m.IntN(m.users), Method: method, Path: "/v1/me/favourites" + path}
}

func (m *maker) block(method, keeps string) Call {
	whom := m.somebody()
	if strings.HasPrefix(whom, "28:") {
		whom = "2:somebody" // applications cannot be blocked
	}
	c := Call{Transport: HTTP, User: m.IntN(m.users), Method: method, Path: "/v1/me/blocks/" + url.PathEscape(whom)}
	if !strings.EqualFold(whom, MRI(c.User)) {
		c.Keeps = map[string]string{Block + normal(whom): keeps}
		return c
	}
	c.Path = "/v1/me/blocks/" + url.PathEscape("8:orgid:"+TenantID(9))
	return c
}

// normal returns a user id in the canonical form that nodes return.
func normal(name string) string {
	if at := strings.Index(strings.ToLower(name), "8:orgid:"); at >= 0 {
		return name[:at] + strings.ToLower(name[at:])
	}
	return name
}

const policyPath = "/admin/v1/tenants/{{tenant}}/policy"

// policy returns a call that sets the policy of a tenant in which no user publishes.
func (m *maker) policy() Call {
	return Call{Transport: HTTP, Tenant: 1 + m.IntN(5), App: 1, Method: "PUT", Path: policyPath, Body: encode(m.rules())}
}

func (m *maker) rules() object {
	list := make([]string, m.size(0, presence.MaxFederation))
	for i := range list {
		list[i] = TenantID(100 + i)
	}
	p := object{} // it names what can restrict, because to omit that may be refused
	p["federation"] = m.word(pick(m, names[presence.Federation]()))
	p["tenants"] = list
	p["privacyMode"] = m.often(5)
	p["lastSeen"] = m.often(2)
	p["optIn"] = false // the run reads what users have published
	p["mutualHiding"] = m.often(3)
	p["withoutDevice"] = m.often(5)
	m.maybe(p, "org", m.id(presence.MaxOrg, "azAZ09.-"))
	m.maybe(p, "grace", m.lasting(5*time.Second, 2*time.Minute))
	p["history"] = m.lasting(time.Second, presence.MaxHistory)
	m.maybe(p, "background", m.lasting(time.Second, presence.MaxBackground))
	m.maybe(p, "changeInterval", m.lasting(time.Second, time.Minute))
	if m.often(5) {
		idle := m.size(1, int(12*time.Hour/time.Second))
		p["idleAfter"] = presence.FormatDuration(time.Duration(idle) * time.Second)
		p["awayAfter"] = m.lasting(time.Duration(idle+1)*time.Second, 24*time.Hour)
	}
	quotas, top := object{}, presence.DefaultQuotas
	for _, q := range []struct {
		name string
		most int
	}{
		{"endpoints", top.Endpoints},
		{"watchesPerEndpoint", top.WatchesPerEndpoint},
		{"watchers", top.Watchers},
		{"coalesceAt", top.CoalesceAt},
		{"devicePublishPerMinute", top.DevicePublish.PerMinute},
		{"devicePublishBurst", top.DevicePublish.Burst},
		{"userPublishPerMinute", top.UserPublish.PerMinute},
		{"userPublishBurst", top.UserPublish.Burst},
		{"tenantPublishPerUser", top.TenantPublishPerUser},
	} {
		m.maybe(quotas, q.name, m.size(1, q.most))
	}
	quotas["targetsPerHour"], quotas["targetsPerDay"] = m.size(1, top.TargetsHour), m.size(1, top.TargetsDay)
	p["quotas"] = quotas
	return p
}

// own returns a request of some user about their own settings.
func (m *maker) own(method, path string, body object) Call {
	c := Call{Transport: HTTP, User: m.IntN(m.users), Method: method, Path: "/v1/me/" + path}
	if body != nil {
		c.Body = encode(body)
	}
	return c
}

// read returns a generator of a user's GET of a path.
func read(path string) func(*maker) Call {
	return func(m *maker) Call { return Call{Transport: HTTP, User: m.IntN(m.users), Method: "GET", Path: path} }
}
