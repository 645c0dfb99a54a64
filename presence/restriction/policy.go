package restriction

import (
	"slices"
	"strings"

	"rollcall/presence"
	"rollcall/presence/policysetting"
)

type policy = presence.Policy

// conceal gives p a value of a setting that reveals no more than its own and that of other.
type conceal func(s policysetting.Setting, p, other *policy)

// settings has the rule of each setting, by name. It is nil if all values reveal the same. A test fails for one that is missing.
var settings = map[string]conceal{
	"federation":    trustedByBoth,
	"tenants":       trustedByBoth,
	"privacyMode":   prefer(true),
	"lastSeen":      prefer(false),
	"optIn":         prefer(true),
	"mutualHiding":  prefer(true),
	"withoutDevice": prefer(false),
	"history":       func(_ policysetting.Setting, p, other *policy) { p.History = min(p.History, other.History) },

	"org": nil, "idleAfter": nil, "awayAfter": nil, "grace": nil, "changeInterval": nil, "background": nil,
	"quotas": nil, // but see targetQuotas
}

// targetQuotas limit how many people somebody may look at. The other quotas only limit the load.
var targetQuotas = []policysetting.Setting{
	{Name: "quotas.targetsPerHour", Field: func(p *policy) any { return &p.Quotas.TargetsHour }},
	{Name: "quotas.targetsPerDay", Field: func(p *policy) any { return &p.Quotas.TargetsDay }},
}

// restricting yields the settings that can restrict, each with its rule.
func restricting(yield func(policysetting.Setting, conceal) bool) {
	for _, s := range policysetting.All {
		if rule := settings[s.Name]; rule != nil && !yield(s, rule) {
			return
		}
	}
	for _, s := range targetQuotas {
		if !yield(s, lower) {
			return
		}
	}
}

// Names are the settings that a request names, in any letter case. One of the quotas is named as in "quotas.targetsPerDay".
type Names []string

func (n Names) has(s policysetting.Setting) bool {
	return slices.ContainsFunc(n, func(name string) bool { return strings.EqualFold(name, s.Name) })
}

// Complete reports whether n has every setting that can restrict, so that the stored policy does not matter.
func (n Names) Complete() bool {
	for s := range restricting {
		if !n.has(s) {
			return false
		}
	}
	return true
}

// KeepPolicy returns the policy after a change that proposes one in place of stored. A change may always conceal more, but
// reveals more only through the settings that it names.
func KeepPolicy(stored, proposed policy, named Names) policy {
	for s := range restricting {
		if named.has(s) {
			s.Copy(&stored, &proposed)
		}
	}
	for s, rule := range restricting {
		rule(s, &proposed, &stored)
	}
	return proposed
}

// Unnamed returns the settings through which proposed would reveal more than stored although the change does not name them.
func Unnamed(stored, proposed policy, named Names) (missing []string) {
	kept := KeepPolicy(stored, proposed, named)
	sameViewers := kept.Federation == proposed.Federation && slices.Equal(kept.List, proposed.List)
	for s := range restricting {
		decidesViewers := s.Name == "federation" || s.Name == "tenants" // either may change through the other
		if !named.has(s) && (s.Differs(&kept, &proposed) || decidesViewers && !sameViewers) {
			missing = append(missing, s.Name)
		}
	}
	return missing
}

// prefer returns the rule of a switch that reveals less with the given value.
func prefer(value bool) conceal {
	return func(s policysetting.Setting, p, other *policy) {
		if s.On(other) == value {
			s.Copy(p, other)
		}
	}
}

func lower(s policysetting.Setting, p, other *policy) {
	if *s.Field(other).(*int) < *s.Field(p).(*int) {
		s.Copy(p, other)
	}
}

func trustedByBoth(_ policysetting.Setting, p, other *policy) {
	switch {
	case other.Federation == presence.Open:
	case p.Federation == presence.Open:
		p.Federation, p.List = other.Federation, other.List
	case p.Federation == presence.Unchosen && other.Federation == presence.Unchosen:
	case p.Federation == presence.Unchosen || other.Federation == presence.Unchosen:
		// One is shown to nobody, and the other limits where its people look.
		p.Federation, p.List = presence.AllowList, nil
	case p.Federation == presence.AllowList:
		p.List = trusted(p.List, other)
	case other.Federation == presence.AllowList:
		p.Federation, p.List = presence.AllowList, trusted(other.List, p)
	default:
		p.List = slices.Concat(p.List, trusted(other.List, p))
	}
}

// trusted returns those of the tenants that a policy with an allow list or a block list trusts.
func trusted(tenants []presence.TenantID, by *policy) (list []presence.TenantID) {
	for _, t := range tenants {
		if slices.Contains(by.List, t) == (by.Federation == presence.AllowList) {
			list = append(list, t)
		}
	}
	return list
}
