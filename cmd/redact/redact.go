// Package redact takes people's data out of a bug report.
//
//	8:orgid:a11ce000-... ─▶ user-1      203.0.113.9 ─▶ address-1      "anything quoted" ─▶ "text-1"
//
// It owns the aliases, and the list of log fields whose text may stay. One value has one alias. Aliases
// are numbered in the order of appearance, never derived from the value, so no guess can be checked.
package redact

import (
	"cmp"
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Aliases are those of one report.
type Aliases struct {
	given map[string]string
	count map[string]int // by kind
}

// New has given no alias yet.
func New() *Aliases { return &Aliases{map[string]string{}, map[string]int{}} }

// Of is a value's alias. The kind counts at the value's first appearance only.
func (a *Aliases) Of(kind, value string) string {
	value = strings.TrimPrefix(strings.TrimPrefix(value, "8:orgid:"), "28:")
	if wholeGUID.MatchString(value) {
		value = strings.ToLower(value)
	}
	if value != "" && a.given[value] == "" {
		a.count[kind]++
		a.given[value] = kind + "-" + strconv.Itoa(a.count[kind])
	}
	return a.given[value]
}

// Same gives a name the alias of its user, who is written as <tenant>/<mri>.
func (a *Aliases) Same(name, user string) {
	if _, mri, _ := strings.Cut(user, "/"); name != "" {
		a.given[name] = a.Of("user", mri)
	}
}

// ID replaces a whole value, whatever its form.
func (a *Aliases) ID(kind, value string) string {
	if tenant, rest, ok := strings.Cut(value, "/"); ok && wholeGUID.MatchString(tenant) {
		return a.Of("tenant", tenant) + "/" + a.Of(kind, rest)
	}
	if alias, ok := a.address(value); ok {
		return alias
	}
	return a.Of(kind, value)
}

// address keeps a port and a prefix's length. An IPv6 address has the alias of its /64, which the top
// lists count, and its own.
func (a *Aliases) address(s string) (string, bool) {
	ip, err := netip.ParseAddr(s)
	suffix := ""
	if p, e := netip.ParseAddrPort(s); e == nil {
		ip, suffix, err = p.Addr(), ":"+strconv.Itoa(int(p.Port())), nil
	} else if p, e := netip.ParsePrefix(s); e == nil {
		ip, suffix, err = p.Addr(), "/"+strconv.Itoa(p.Bits()), nil
	}
	if ip = ip.Unmap(); err != nil || ip.IsLoopback() || ip.IsUnspecified() {
		return s, err == nil
	}
	if network, err := ip.Prefix(64); err == nil && network.Addr() != ip {
		return a.Of("address", network.Addr().String()) + "." + a.Of("host", ip.String()) + suffix, true
	}
	return a.Of("address", ip.String()) + suffix, true
}

const guid = `[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}`

var (
	wholeGUID = regexp.MustCompile(`^` + guid + `$`)

	// A quotation or a GUID may be cut off by a bound on the text's length.
	sensitive = regexp.MustCompile(strings.Join([]string{
		`(?P<quoted>"(?:[^"\\]|\\.)*"?)`,
		`(?P<url>\b[a-z]+://[^\s"]*[^\s":,;.)])`,
		`(?P<user>(?:` + guid + `/\d+:|\b8:orgid:|\b28:` + guid + `)(?:[\w:.@+-]*\w)?)`,
		`(?P<text>[^\s"(<=]+@[\w.-]*\w|\beyJ[\w.-]+|\[\d+(?: \d+){7,}\]?)`,
		`(?P<id>[[:xdigit:]]{8}-[[:xdigit:]]{4}-[[:xdigit:]-]*|[[:xdigit:]]{32,})`,
		`(?P<address>\b\d{1,3}(?:\.\d{1,3}){3}\b(?::\d+)?|[[:xdigit:]]*(?::[[:xdigit:]]*){1,7}:[[:xdigit:].]*[[:xdigit:]]\b|(?:[[:xdigit:]]+:)+:)`,
		`(?P<user>\b\d{1,2}:[A-Za-z+][\w:.@+-]*\w)`,
	}, "|"))
)

// Text replaces ids, addresses, tokens and quotations in the program's own words. Of a URL the host's
// name stays.
func (a *Aliases) Text(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool { return r == unicode.ReplacementChar || unicode.IsControl(r) && !unicode.IsSpace(r) }) {
		return a.Of("bytes", s) // a stored key or value
	}
	var b strings.Builder
	end := 0
	for _, m := range sensitive.FindAllStringSubmatchIndex(s, -1) {
		group := 1 + slices.Index(m[2:], m[0])/2
		b.WriteString(s[end:m[0]] + a.replace(sensitive.SubexpNames()[group], s[m[0]:m[1]]))
		end = m[1]
	}
	return b.String() + s[end:]
}

func (a *Aliases) replace(kind, s string) string {
	switch kind {
	case "quoted":
		return `"` + a.ID("text", strings.Trim(s, `"`)) + `"`
	case "address":
		alias, _ := a.address(s) // or a time of day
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

// Strings replaces each string in decoded JSON. field is the name of the nearest member around it.
func Strings(v any, field string, replace func(field, s string) string) any {
	switch v := v.(type) {
	case string:
		return replace(field, v)
	case []any:
		for i := range v {
			v[i] = Strings(v[i], field, replace)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			v[name] = Strings(v[name], name, replace)
		}
	}
	return v
}

// readable are the log's fields that hold the program's own words or describe nodes. Any other field's
// text is replaced whole, so a new one gives nothing away.
var readable = strings.Fields(`level msg error err why text at route type panic of state version applied settings dir
	node cluster id member member_name members peer peers owner from new gone new_names gone_names roles zone
	addr address gossip url admin issuer fingerprints expires`)

var (
	kindOf    = map[string]string{"user": "user", "caller": "user", "viewer": "user", "tenant": "tenant"}
	arguments = regexp.MustCompile(`(?m)\([^()\n]*\)$`)
)

// Line replaces within one decoded line of the log.
func (a *Aliases) Line(line map[string]any) {
	msg, _ := line["msg"].(string)
	for field, v := range line {
		if _, nested := v.(map[string]any); nested { // its names and numbers may be ids too
			line[field] = nil
		}
	}
	Strings(line, "", func(field, s string) string {
		switch {
		case field == "time":
			return s
		case field == "stack":
			return arguments.ReplaceAllString(s, "(...)")
		case field == "error" && strings.HasPrefix(msg, "a token was refused"): // it shows claims, not all in quotes
		case slices.Contains(readable, field), field == "reason" && strings.HasPrefix(s, "runtime error:"):
			return a.Text(s)
		}
		return a.ID(cmp.Or(kindOf[field], "text"), s)
	})
}
