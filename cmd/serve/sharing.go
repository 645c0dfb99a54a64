package serve

import "slices"

// This file says which settings a machine takes over when it joins a cluster. It never reads a value.

// Scope says for whom a setting holds.
type Scope int

// The scopes. Each setting of the serve command has one other than UnknownScope.
const (
	UnknownScope Scope = iota
	PerMachine         // each machine has its own value
	Shared             // a new machine gets the member's value
	SharedFile         // the value is a path, and a new machine gets a copy of the file
)

var settings = map[Scope][]string{
	PerMachine: {
		"config", "name", "data", "reset-data", "accept-user-ids", "agent-downloads", "max-sockets", "max-handshakes",
		"listen", "redirect-listen", "public-url", "tls-cert", "tls-key", "acme-cache", "admin-listen", "admin-tls-cert", "admin-tls-key",
		"gossip-listen", "peer-listen", "gossip-advertise", "peer-advertise", "join", "roles", "zone", "secrets",
	},
	Shared: {
		"cluster", "expect", "drain-timeout", "drain-delay", "handover-timeout", "fsync", "ack", "min-copies", "feed-retention",
		"origin", "notify-host", "max-sockets-per-address", "max-app-reads", "ping-after", "trusted-proxy", "proxy-protocol", "place-clients",
		"acme", "acme-email", "acme-directory",
		"log", "log-level", "log-requests", "otlp-endpoint", "trace-ratio",
		"dev", "issuer", "audience", "tenant", "tenant-claim", "user-claim", "user-permissions", "grant", "service-account",
		"scope-prefix", "audience-claim", "issuer-alias", "token-issuer", "token-audience", "token-strict", "default-policy", "store-names",
		"page", "page-url", "page-client-id", "page-issuer", "page-scope", "page-parameter", "directory-on", "agent-client-id",
		"ldap-url", "ldap-starttls", "ldap-bind-dn", "ldap-base", "ldap-user-attribute", "ldap-people-filter",
		"ldap-groups-filter", "ldap-teams", "ldap-ignore-referrals", "ldap-tenant", "ldap-interval",
	},
	SharedFile: {
		"admin-token-file", "dev-key", "token-key", "token-secret-file", "page-client-secret-file",
		"ldap-ca-file", "ldap-password-file", "acme-ca-file", "expect-file",
	},
}

// ScopeOf returns the scope of a setting.
func ScopeOf(name string) Scope {
	for scope, names := range settings {
		if slices.Contains(names, name) {
			return scope
		}
	}
	return UnknownScope
}

// IsShared reports whether a new machine takes the setting over.
func IsShared(name string) bool { return ScopeOf(name) == Shared || ScopeOf(name) == SharedFile }
