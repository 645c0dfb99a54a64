package scenario

import (
	"cmp"
	"time"

	"go.yaml.in/yaml/v4"
)

// Upper limits of a scenario's users, tenants and durations.
const (
	mostUsers   = 10_000_000
	mostTenants = 10_000 // as many as can have a directory
	longest     = 24 * time.Hour
)

// scenario returns the parsers for the top-level fields of a scenario file.
func (p *parser) scenario(s *Scenario) fields {
	return fields{
		"name":     p.name(&s.Name),
		"about":    p.text(&s.About, 200),
		"seed":     p.seed(&s.Seed),
		"duration": p.duration(&s.Duration, time.Second, longest),
		"warmup":   p.duration(&s.Warmup, 0, longest),
		"settle":   p.duration(&s.Settle, time.Second, 10*time.Minute),
		"population": func(path string, n *yaml.Node) {
			p.mapping(path, n, p.population(&s.Population))
		},
		"connect": func(path string, n *yaml.Node) {
			p.mapping(path, n, fields{
				"over":      p.duration(&s.Connect.Over, 0, longest),
				"measured":  p.boolean(&s.Connect.Measured),
				"token":     p.duration(&s.Connect.Token, time.Minute, longest),
				"sse":       p.number(&s.Connect.SSE, 0, 1),
				"in_flight": p.integer(&s.Connect.InFlight, 0, 100_000),
			})
		},
		"clients":  func(path string, n *yaml.Node) { p.mapping(path, n, p.clients(&s.Clients)) },
		"rooms":    func(path string, n *yaml.Node) { p.mapping(path, n, p.rooms(&s.Rooms)) },
		"phones":   func(path string, n *yaml.Node) { p.mapping(path, n, p.phones(s)) },
		"backend":  func(path string, n *yaml.Node) { p.mapping(path, n, p.backend(&s.Backend)) },
		"activity": func(path string, n *yaml.Node) { p.mapping(path, n, p.activity(&s.Activity)) },
		"storms": func(path string, n *yaml.Node) {
			p.list(path, n, 100, func(path string, n *yaml.Node) {
				storm := Storm{Share: 1}
				p.mapping(path, n, p.storm(&storm))
				s.Disturb.Storms = append(s.Disturb.Storms, storm)
			})
		},
		"flicker": func(path string, n *yaml.Node) { p.mapping(path, n, p.flicker(&s.Disturb.Flicker)) },
		"slow": func(path string, n *yaml.Node) {
			p.mapping(path, n, fields{
				"silent":  p.number(&s.Slow.Silent, 0, 1),
				"stopped": p.number(&s.Slow.Stopped, 0, 1),
			})
		},
		"policy": func(path string, n *yaml.Node) {
			p.mapping(path, n, fields{
				"change_interval": p.duration(&s.Policy.ChangeInterval, 0, time.Minute),
				"grace":           p.duration(&s.Policy.Grace, 5*time.Second, 2*time.Minute),
				"unlimited":       p.boolean(&s.Policy.Unlimited),
			})
		},
		"target": func(path string, n *yaml.Node) {
			p.mapping(path, n, fields{
				"nodes":          p.integer(&s.Target.Nodes, 1, mostNodes),
				"gateways":       p.integer(&s.Target.Gateways, 0, mostNodes),
				"default_limits": p.boolean(&s.Target.DefaultLimits),
			})
		},
		"faults": func(path string, n *yaml.Node) { p.faults(s, path, n) },
		"objectives": func(path string, n *yaml.Node) {
			p.list(path, n, 100, func(path string, n *yaml.Node) { p.objective(s, path, n) })
		},
	}
}

func (p *parser) population(c *PeopleConfig) fields {
	return fields{
		"users":      p.integer(&c.Users, 2, mostUsers),
		"tenants":    p.integer(&c.Tenants, 1, mostTenants),
		"even":       p.boolean(&c.Even),
		"foreign":    p.number(&c.Foreign, 0, 1),
		"team":       p.integer(&c.Team, 1, 100),
		"department": p.integer(&c.Department, 1, 100),
		"web":        p.number(&c.Web, 0, 1),
		"mobile":     p.number(&c.Mobile, 0, 1),
		"virtual":    p.number(&c.Virtual, 0, 1),
		"stored":     p.integer(&c.Stored, 2, mostUsers),
		"calendars":  p.number(&c.Calendars, 0, 1),
		"pages":      p.number(&c.Pages, 0, 1),
		"contacts": func(path string, n *yaml.Node) {
			p.mapping(path, n, fields{
				"median": p.integer(&c.Contacts.Median, 0, MaxContacts),
				"sigma":  p.number(&c.Contacts.Sigma, 0, 3),
				"most":   p.integer(&c.Contacts.Most, 1, MaxContacts),
			})
		},
		"hot": func(path string, n *yaml.Node) {
			p.mapping(path, n, fields{
				"users":    p.integer(&c.Hot.Users, 0, 100),
				"watchers": p.integer(&c.Hot.Watchers, 0, 100_000),
			})
		},
	}
}

func (p *parser) clients(c *Clients) fields {
	return fields{
		"json": p.number(&c.JSON, 0, 1), "pings": p.boolean(&c.Pings), "tls": p.boolean(&c.TLS), "unstored_lists": p.boolean(&c.UnstoredLists),
		"by_team": p.boolean(&c.ByTeam), "quiet": p.number(&c.Quiet, 0, 1),
	}
}

func (p *parser) rooms(r *Rooms) fields {
	return fields{
		"share":  p.number(&r.Share, 0, 1),
		"each":   p.integer(&r.Each, 1, 100),
		"size":   p.integer(&r.Size, 2, 1500), // moves must not fill a room, which takes 2,000
		"typing": p.number(&r.Typing, 0, 1e6),
		"moves":  p.number(&r.Moves, 0, 1e6), "followed": p.boolean(&r.Followed),
	}
}

func (p *parser) activity(a *Activity) fields {
	return fields{
		"kind": p.choice(&a.Kind, KindRate, KindClosed, KindDay,
			KindNone, KindRamp),
		"rate":        p.number(&a.Rate, 0.01, 1e6),
		"in_flight":   p.integer(&a.InFlight, 1, 100_000),
		"until":       p.choice(&a.Until, UntilAnswered, UntilReceived),
		"pause":       p.duration(&a.Pause, 0, time.Hour),
		"hot_every":   p.duration(&a.HotEvery, 100*time.Millisecond, time.Hour),
		"start":       p.clock(&a.Start),
		"speed":       p.number(&a.Speed, 1, 3600),
		"weekday":     p.weekday(&a.Weekday),
		"shifts":      p.shifts(&a.Shifts),
		"phases":      p.phases(&a.Phases),
		"step":        p.duration(&a.Step, time.Second, time.Hour),
		"factor":      p.number(&a.Factor, 1.01, 10),
		"input_every": p.duration(&a.InputEvery, time.Second, time.Hour),
	}
}

func (p *parser) storm(s *Storm) fields {
	return fields{
		"at":     p.duration(&s.At, 0, longest),
		"over":   p.duration(&s.Over, 0, longest),
		"share":  p.number(&s.Share, 0.001, 1),
		"away":   p.duration(&s.Away, 0, longest),
		"spread": p.duration(&s.Spread, 0, longest),
	}
}

func (p *parser) flicker(f *Flicker) fields {
	return fields{
		"share": p.number(&f.Share, 0, 1),
		"every": p.duration(&f.Every, time.Second, longest),
		"away":  p.duration(&f.Away, 0, longest),
	}
}

// check records an error for each conflict between fields, provided that each field is valid by itself.
func (p *parser) check(s *Scenario) {
	if p.lines["name"] == 0 {
		p.fail(1, "name", "missing: every scenario has a name")
	}
	if len(p.errs) > 0 {
		return
	}
	if a := &s.Activity; a.Kind == KindRamp {
		a.Step, a.Factor = cmp.Or(a.Step, defaultStep), cmp.Or(a.Factor, defaultFactor)
	}
	for _, c := range s.contradictions() {
		p.fail(p.line(c.field), c.field, "%s", c.reason)
	}
}

// line returns the line number of a field or, if it is not set, of its nearest parent that is.
func (p *parser) line(path string) int {
	for {
		if n := p.lines[path]; n > 0 {
			return n
		}
		at := -1
		for i, c := range path {
			if c == '.' {
				at = i
			}
		}
		if at < 0 {
			return 1
		}
		path = path[:at]
	}
}
