// Package policysetting describes each setting of a tenant's policy once: its name, its field, and the row that stores it.
// Package restriction says which value reveals less. It does no I/O and holds no policy.
package policysetting

import (
	"reflect"
	"slices"

	"rollcall/presence"
)

type policy = presence.Policy

// Negated is a field that holds the opposite of its setting.
type Negated bool

// Setting describes one setting.
type Setting struct {
	Name string // in the admin API
	// Row is the number of the row that stores the setting, and must never change. Settings that are valid only
	// together share a row.
	Row int
	// Field returns a pointer to the setting's field.
	Field func(*policy) any
	// Shapes is set if the setting can change what a viewer or an explanation shows.
	Shapes bool
}

// All lists the settings, in the order of their rows.
var All = []Setting{
	{Name: "org", Row: 0, Field: func(p *policy) any { return &p.Org }},
	{Name: "federation", Row: 1, Field: func(p *policy) any { return &p.Federation }, Shapes: true},
	{Name: "tenants", Row: 1, Field: func(p *policy) any { return &p.List }, Shapes: true},
	{Name: "privacyMode", Row: 2, Field: func(p *policy) any { return &p.Privacy }, Shapes: true},
	{Name: "lastSeen", Row: 3, Field: func(p *policy) any { return (*Negated)(&p.Rules.Unseen) }, Shapes: true},
	{Name: "optIn", Row: 4, Field: func(p *policy) any { return &p.Rules.OptIn }, Shapes: true},
	{Name: "mutualHiding", Row: 5, Field: func(p *policy) any { return &p.Rules.Mutual }, Shapes: true},
	{Name: "withoutDevice", Row: 6, Field: func(p *policy) any { return &p.Rules.WithoutDevice }, Shapes: true},
	{Name: "idleAfter", Row: 7, Field: func(p *policy) any { return &p.Rules.IdleAfter }, Shapes: true},
	{Name: "awayAfter", Row: 7, Field: func(p *policy) any { return &p.Rules.AwayAfter }, Shapes: true},
	{Name: "grace", Row: 8, Field: func(p *policy) any { return &p.Grace }, Shapes: true},
	{Name: "changeInterval", Row: 9, Field: func(p *policy) any { return &p.ChangeInterval }},
	{Name: "history", Row: 10, Field: func(p *policy) any { return &p.History }, Shapes: true},
	{Name: "quotas", Row: 11, Field: func(p *policy) any { return &p.Quotas }},
	{Name: "background", Row: 12, Field: func(p *policy) any { return &p.Background }},
}

// Names returns the names of the settings for which wanted returns true.
func Names(wanted func(Setting) bool) (names []string) {
	for _, s := range All {
		if wanted(s) {
			names = append(names, s.Name)
		}
	}
	return names
}

func (s Setting) of(p *policy) reflect.Value { return reflect.ValueOf(s.Field(p)).Elem() }

// Copy gives a policy the setting of another.
func (s Setting) Copy(to, from *policy) { s.of(to).Set(s.of(from)) }

// Differs reports whether two policies have different values of the setting.
func (s Setting) Differs(a, b *policy) bool {
	if list, ok := s.Field(a).(*[]presence.TenantID); ok { // an empty list equals a nil one
		return !slices.Equal(*list, *s.Field(b).(*[]presence.TenantID))
	}
	return !s.of(a).Equal(s.of(b))
}

// On reports whether a setting is true. The setting must be a switch.
func (s Setting) On(p *policy) bool {
	_, negated := s.Field(p).(*Negated)
	return s.of(p).Bool() != negated
}
