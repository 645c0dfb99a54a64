package auth

import (
	"cmp"
	"strings"
)

// Scope is a set of permissions.
type Scope uint16

// The permissions. Each comment gives the name in tokens, the meaning, and the kind of token that can have it.
const (
	PresenceRead         Scope = 1 << iota // Presence.Read: read one's own presence; delegated
	PresenceReadAll                        // Presence.Read.All: read everybody's presence; delegated or application
	PresenceReadWrite                      // Presence.ReadWrite: write one's own presence; delegated
	PresenceReadWriteAll                   // Presence.ReadWrite.All: write everybody's presence; application
	SourcesWriteAll                        // Presence.Sources.ReadWrite.All: write users' calendars, calls and locations; application
	ChangesRead                            // Presence.Changes.Read.All: read the tenant's change feed; application
	PolicyWrite                            // Presence.Policy.ReadWrite.All: read and write the tenant's policy; application
	DirectoryRead                          // Directory.Read.All: read the tenant's people and groups; delegated or application
	DirectoryWrite                         // Directory.ReadWrite.All: change the tenant's people and groups through SCIM; application
	CalendarLinksRead                      // Presence.CalendarLinks.Read.All: read the calendar links that people have added; application
	ConnectorsWrite                        // Presence.Connectors.ReadWrite.All: report the status of a connector; application
	WallRead                               // Presence.Wall.Read: read what a wall display shows; only an operator's key, with no other permission
	DevicesRead                            // Presence.Devices.Read.All: read everybody's presence with the chosen status and the devices; application
)

// Consent to a delegated permission applies to every user of the tenant, so no administrative permission can be
// delegated.
const (
	delegatedScopes   = PresenceRead | PresenceReadAll | PresenceReadWrite | DirectoryRead
	applicationScopes = PresenceReadAll | PresenceReadWriteAll | SourcesWriteAll | ChangesRead | PolicyWrite | DirectoryRead | DirectoryWrite |
		CalendarLinksRead | ConnectorsWrite | DevicesRead
)

var scopeNames = [...]string{
	"Presence.Read",
	"Presence.Read.All",
	"Presence.ReadWrite",
	"Presence.ReadWrite.All",
	"Presence.Sources.ReadWrite.All",
	"Presence.Changes.Read.All",
	"Presence.Policy.ReadWrite.All",
	"Directory.Read.All",
	"Directory.ReadWrite.All",
	"Presence.CalendarLinks.Read.All",
	"Presence.Connectors.ReadWrite.All",
	"Presence.Wall.Read",
	"Presence.Devices.Read.All",
}

// Has reports whether s contains every permission in want.
func (s Scope) Has(want Scope) bool { return s&want == want }

// Any reports whether s contains at least one permission in want.
func (s Scope) Any(want Scope) bool { return s&want != 0 }

// String returns the permission names separated by spaces, as in a scp claim.
func (s Scope) String() string { return strings.Join(s.Names(), " ") }

// Names returns the permission names in the order of the constants, as in a roles claim.
func (s Scope) Names() []string {
	names := make([]string, 0, len(scopeNames))
	for i, name := range scopeNames {
		if s.Any(1 << i) {
			names = append(names, name)
		}
	}
	return names
}

// Missing returns the error text for a client that has none of the permissions in want. A token can list a permission
// that has no effect for its kind, so the text states the kind of token and its effective permissions.
func (id *Identity) Missing(want Scope) string {
	kind, other, possible := "a user's", "an application's", delegatedScopes
	if id.Application {
		kind, other, possible = other, kind, applicationScopes
	}
	if !want.Any(possible) {
		return "this token is " + kind + ", and the request takes " + other + " token with one of these scopes: " + want.String()
	}
	return "this token is " + kind + " and needs one of these scopes: " + (want & possible).String() +
		"; in effect it has " + cmp.Or(id.Scopes.String(), "none") + " (an operator sees why with rollcall token explain)"
}

// scopesOf returns the permissions with the given names, ignoring unknown names. Like OAuth scopes, the names are
// case-sensitive (RFC 6749 section 3.3).
func scopesOf(names []string) Scope {
	var s Scope
	for _, name := range names {
		for i, known := range scopeNames {
			if name == known {
				s |= 1 << i
			}
		}
	}
	return s
}
