package operate

import (
	"cmp"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"rollcall/internal/lazy"
)

// This file replaces personal data in a bug report with aliases.
//
//	8:orgid:a11ce000-... ─▶ user-1      203.0.113.9 ─▶ address-1      "anything quoted" ─▶ "text-1"
//
// It owns the aliases and the list of log fields whose text may stay. A value always gets the same alias. Aliases are
// numbered in order of appearance and never derived from the value, so a reader cannot test a guess.

// Aliases assigns the aliases for one bug report.
type Aliases struct {
	given map[string]string
	count map[string]int // number of aliases of each kind so far
}

// newAliases returns an empty set of aliases.
func newAliases() *Aliases { return &Aliases{map[string]string{}, map[string]int{}} }

// Of returns the alias of value, such as "user-1". kind is used only the first time that a value is seen.
func (a *Aliases) Of(kind, value string) string {
	value = strings.TrimPrefix(strings.TrimPrefix(value, "8:orgid:"), "28:")
	if wholeGUID().MatchString(value) {
		value = strings.ToLower(value)
	}
	if value != "" && a.given[value] == "" {
		a.count[kind]++
		a.given[value] = kind + "-" + strconv.Itoa(a.count[kind])
	}
	return a.given[value]
}

// Same gives name the same alias as user, which has the form <tenant>/<mri>.
func (a *Aliases) Same(name, user string) {
	if _, mri, _ := strings.Cut(user, "/"); name != "" {
		a.given[name] = a.Of("user", mri)
	}
}

// ID returns the alias for a whole value: an ID with or without a tenant, an address, or any other text.
func (a *Aliases) ID(kind, value string) string {
	if tenant, rest, ok := strings.Cut(value, "/"); ok && wholeGUID().MatchString(tenant) {
		return a.Of("tenant", tenant) + "/" + a.Of(kind, rest)
	}
	if alias, ok := a.address(value); ok {
		return alias
	}
	return a.Of(kind, value)
}

// address returns the alias of an IP address, keeping any port or prefix length, and reports whether s is an address.
// An IPv6 address also gets the alias of its /64, by which the top lists count.
func (a *Aliases) address(s string) (string, bool) {
	ip, err := netip.ParseAddr(s)
	suffix := ""
	if p, e := netip.ParseAddrPort(s); e == nil {
		ip, suffix, err = p.Addr(), ":"+strconv.Itoa(int(p.Port())), nil
	} else if p, e := netip.ParsePrefix(s); e == nil {
		ip, suffix, err = p.Addr(), "/"+strconv.Itoa(p.Bits()), nil
	}
	zoned := ip.Zone() != "" // a zone can be any text
	if ip = ip.Unmap(); err != nil || !zoned && (ip.IsLoopback() || ip.IsUnspecified()) {
		return s, err == nil
	}
	if network, err := ip.Prefix(64); err == nil && network.Addr() != ip {
		return a.Of("address", network.Addr().String()) + "." + a.Of("host", ip.String()) + suffix, true
	}
	return a.Of("address", ip.String()) + suffix, true
}

const guid = `[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}`

var (
	wholeGUID = lazy.Regexp(`^` + guid + `$`)

	// The patterns also match a quotation or GUID that was cut off by a length limit.
	sensitive = lazy.Regexp(strings.Join([]string{
		`(?P<quoted>"(?:[^"\\]|\\.)*"?)`,
		`(?P<url>\b[a-z]+://[^\s"]*[^\s":,;.)])`,
		`(?P<user>(?:` + guid + `/\d+:|\b8:orgid:|\b28:` + guid + `)(?:[\w:.@+-]*\w)?)`,
		`(?P<text>[^\s"(<=]+@[\w.-]*\w|\beyJ[\w.-]+|\[\d+(?: \d+){7,}\]?)`,
		`(?P<id>[[:xdigit:]]{8}-[[:xdigit:]]{4}-[[:xdigit:]-]*|[[:xdigit:]]{32,})`,
		`(?P<address>\b\d{1,3}(?:\.\d{1,3}){3}\b(?::\d+)?|[[:xdigit:]]*(?::[[:xdigit:]]*){1,7}:[[:xdigit:].]*[[:xdigit:]]\b|(?:[[:xdigit:]]+:)+:)`,
		`(?P<user>\b\d{1,2}:[A-Za-z+][\w:.@+-]*\w)`,
	}, "|"))
)

// Text replaces the IDs, addresses, tokens and quotations in a message written by the program. It keeps the host name
// of a URL.
func (a *Aliases) Text(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool { return r == unicode.ReplacementChar || unicode.IsControl(r) && !unicode.IsSpace(r) }) {
		return a.Of("bytes", s) // binary data, such as a stored key or value
	}
	var b strings.Builder
	end := 0
	for _, m := range sensitive().FindAllStringSubmatchIndex(s, -1) {
		group := 1 + slices.Index(m[2:], m[0])/2
		b.WriteString(s[end:m[0]] + a.replace(sensitive().SubexpNames()[group], s[m[0]:m[1]]))
		end = m[1]
	}
	return b.String() + s[end:]
}

func (a *Aliases) replace(kind, s string) string {
	switch kind {
	case "quoted":
		return `"` + a.ID("text", strings.Trim(s, `"`)) + `"`
	case "address":
		alias, _ := a.address(s) // a time of day also matches, and is returned unchanged
		return alias
	case "url":
		u, err := url.Parse(s)
		if err != nil {
			return a.Of(kind, s)
		}
		rest := a.Of("path", strings.TrimPrefix(u.RequestURI(), "/"))
		return strings.TrimSuffix(u.Scheme+"://"+a.Text(u.Host)+"/"+rest, "/")
	}
	return a.ID(kind, s)
}

// replaceStrings applies replace to each string in the decoded JSON value v. field is the name of the nearest enclosing
// member.
func replaceStrings(v any, field string, replace func(field, s string) string) any {
	switch v := v.(type) {
	case string:
		return replace(field, v)
	case []any:
		for i := range v {
			v[i] = replaceStrings(v[i], field, replace)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			v[name] = replaceStrings(v[name], name, replace)
		}
	}
	return v
}

// readable lists the log fields that hold the program's own messages or describe nodes. Every other field is replaced
// whole, so that a new field cannot leak data.
var readable = strings.Fields(`level msg error err why text at route type panic of state version applied settings dir
	node cluster id member member_name members peer peers owner from new gone new_names gone_names roles zone
	addr address gossip url admin issuer fingerprints expires`)

var (
	kindOf    = map[string]string{"user": "user", "caller": "user", "viewer": "user", "tenant": "tenant"}
	arguments = lazy.Regexp(`(?m)\([^()\n]*\)$`)
)

// Line redacts one decoded log line in place.
func (a *Aliases) Line(line map[string]any) {
	msg, _ := line["msg"].(string)
	for field, v := range line {
		if _, nested := v.(map[string]any); nested { // drop nested objects: their keys and numbers may be IDs too
			line[field] = nil
		}
	}
	replaceStrings(line, "", func(field, s string) string {
		switch {
		case field == "time":
			return s
		case field == "stack":
			return arguments().ReplaceAllString(s, "(...)")
		case field == "error" && strings.HasPrefix(msg, "a token was refused"): // replace it whole: it contains unquoted claims
		case slices.Contains(readable, field), field == "reason" && strings.HasPrefix(s, "runtime error:"):
			return a.Text(s)
		}
		return a.ID(cmp.Or(kindOf[field], "text"), s)
	})
}
