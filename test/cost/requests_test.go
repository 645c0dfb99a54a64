//go:build unix

package cost_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

type request struct {
	name, method, path, body string
	status                   []int // the answers that are right
}

func (r request) size() int              { return len(r.path) + len(r.body) }
func (r request) allows(status int) bool { return slices.Contains(r.status, status) }

// orRefused marks a request that no real client sends, and that may reach a limit.
func (r request) orRefused() request {
	r.status = append(r.status, 400, 413)
	return r
}

var escape = strings.NewReplacer(" ", "%20", `"`, "%22").Replace

func get(name, path string) request {
	return request{name: name, method: "GET", path: path, status: []int{200}}
}

func write(name, method, path, body string) request {
	return request{name, method, path, body, []int{200, 204}}
}

func patch(name, path string, operations ...string) request {
	return write(name, "PATCH", path, `{"Operations":[`+strings.Join(operations, ",")+`]}`)
}

func batch(name string, count int, url string) request {
	quoted, _ := json.Marshal(escape(url))
	return batchOf(name, count, `"method":"GET","url":`+string(quoted))
}

func batchOf(name string, count int, item string) request {
	return write(name, "POST", "/v1.0/$batch", `{"requests":[`+list(count, ",", func(i int) string { return fmt.Sprintf(`{"id":"%d",%s}`, i, item) })+`]}`)
}

func list(count int, separator string, part func(int) string) string {
	parts := make([]string, count)
	for i := range parts {
		parts[i] = part(i)
	}
	return strings.Join(parts, separator)
}

// numbered replaces each # in the parts by their number.
func numbered(count int, separator, part string) string {
	return list(count, separator, func(i int) string { return strings.ReplaceAll(part, "#", fmt.Sprint(i)) })
}

func entraUser(n int) string {
	return strings.NewReplacer("#", fmt.Sprint(n), "GUID", id(n)).Replace(`{"externalId":"GUID","userName":"aa.#@example.com","active":true,
	"displayName":"Aa Number#","title":"Engineer","name":{"formatted":"Aa Number#","familyName":"Number#","givenName":"Aa"},
	"emails":[{"primary":true,"type":"work","value":"aa.#@example.com"}],"roles":[],"preferredLanguage":"de-DE",
	"phoneNumbers":[{"type":"mobile","value":"+49 170 #"},{"type":"work","value":"+49 30 #"}],
	"addresses":[{"type":"work","formatted":"Room #","streetAddress":"Main Street 1","locality":"Berlin","postalCode":"10115","country":"DE"}],
	"urn:ietf:params:scim:schemas:extension:enterprise:2.0:User":{"department":"Sales","employeeNumber":"#","manager":{"value":"GUID"}}}`)
}

func requests(people int) []request {
	return slices.Concat(graphRequests(), nativeRequests(), scimReads(), scimWrites(people))
}

func graphRequests() []request {
	const users, all = "/v1.0/users?$count=true&", "$select=id,displayName,mail,jobTitle,department,proxyAddresses,userPrincipalName,businessPhones"
	members, ids := "/v1.0/groups/"+everybody+"/members?$count=true&", list(300, ",", func(n int) string { return "'" + id(n) + "'" })
	picker := func(text string) string { return `$search="displayName:` + text + `" OR "mail:` + text + `"&$top=6` }
	return []request{
		get("graph/page", users+"$top=999&$orderby=displayName&"+all),
		get("graph/last-page", users+"$top=999&$skiptoken=IHp6AA"),
		get("graph/skip", users+"$skip=199000"),
		get("graph/picker", users+picker("chri")),
		get("graph/picker-finds-everybody", users+picker("e")),
		get("graph/search-32", users+"$search="+numbered(32, " OR ", `"zz#"`)),
		get("graph/search-32-common", users+"$search="+numbered(32, " OR ", `"jobTitle:example #"`)).orRefused(),
		get("graph/search-32-everybody", users+"$search="+numbered(32, " OR ", `"jobTitle:example"`)).orRefused(),
		get("graph/filter-id-in", users+"$filter=id in ("+ids+")"),
		get("graph/filter-id-or", users+"$filter="+list(32, " or ", func(n int) string { return "id eq '" + id(n) + "'" })),
		get("graph/filter-mail-or", users+"$filter="+numbered(16, " or ", "mail eq 'aa.#@example.com' or userPrincipalName eq 'aa.#@example.com'")),
		get("graph/filter-proxy", users+"$filter=proxyAddresses/any(a:a eq 'smtp:nobody@example.com')"),
		get("graph/filter-endswith", users+"$filter=endswith(mail,'@example.com') and accountEnabled eq true and userType eq 'Member'"),
		get("graph/filter-32", users+"$filter="+numbered(32, " or ", "endswith(displayName,'#x')")).orRefused(),
		get("graph/filter-not", users+"$filter="+numbered(32, " and ", "not not not not not not userType ne 'x'")).orRefused(),
		get("graph/members", members+"$top=999"),
		get("graph/members-picker", members+picker("chri")),
		get("graph/members-32", members+"$search="+numbered(32, " OR ", `"zz#"`)).orRefused(),
		get("graph/member-of", "/v1.0/users/"+id(0)+"/memberOf?$top=999&$count=true"),
		get("graph/groups-32", "/v1.0/groups?$count=true&$filter="+numbered(32, " or ", "endswith(displayName,'#x')")).orRefused(),
		batch("graph/batch-pickers", 20, "/users?$count=true&"+picker("chrida")),
		batch("graph/batch-pages", 20, "/users?$top=999"),
		batch("graph/batch-selected-pages", 20, "/users?$top=999&"+all),
		batch("graph/batch-scans", 20, "/users?$filter=endswith(mail,'x')"),
		batch("graph/batch-select", 20, "/users?$top=1&$select="+numbered(1999, ",", "x#")),
		batch("graph/batch-values", 20, "/users?$top=1&$filter=mail in ("+numbered(1999, ",", "'#'")+")"),
		batch("graph/batch-expanding", 20, "/users?$search="+numbered(32, " OR ", `"#`+strings.Repeat("ﷺ", 330)+`"`)),
		batch("graph/batch-long-value", 1, "/users?$filter=endswith(mail,'"+strings.Repeat("ﷺ", 200_000)+"')"),
		batch("graph/batch-long-path", 1, "/users('"+strings.Repeat("a", 1e6)+strings.Repeat("/a", 20)),
		batchOf("graph/whole-batch-of-presences", 20, `"method":"POST","url":"/communications/getPresencesByUserId","body":{"ids":[`+
			list(650, ",", func(n int) string { return `"` + id(n) + `"` })+`]}`),
		batchOf("graph/batch-short-ids", 20, `"method":"POST","url":"/communications/getPresencesByUserId?$select=id,activity,workLocation",`+
			`"body":{"ids":[`+numbered(650, ",", `""`)+`]}`),
		batchOf("graph/batch-names", 1, `"method":"GET","url":"/users?$top=1",`+numbered(40_000, ",", `"k#":1`)),
	}
}

func nativeRequests() []request {
	const common = "example com senior sales building"
	return []request{
		get("native/page", "/v1/people?limit=500"),
		get("native/last-page", "/v1/people?limit=500&cursor=IHp6AA"),
		get("native/search-finds-everybody", "/v1/people?q=e"),
		get("native/search-common-words", "/v1/people?q="+common).orRefused(),
		get("native/search-name", "/v1/people?q=chridaber"),
		get("native/search-part", "/v1/people?q=ridaber"),
		get("native/search-part-of-everybody", "/v1/people?q=xample"),
		get("native/search-typo", "/v1/people?q=chrydaber"),
		get("native/search-short-typo", "/v1/people?q=salq"),
		get("native/search-common-typos", "/v1/people?q=exampel senoir slaes biulding"),
		get("native/search-phone", "/v1/people?q=030 0001234"),
		get("native/search-phone-of-everybody", "/v1/people?q=4930 0"),
		get("native/members", "/v1/groups/"+everybody+"/members?q=chri"),
		get("native/users", "/v1/people?user="+list(400, ",", id)),
		get("native/groups", "/v1/groups?limit=500&q=team"),
		get("native/person", "/v1/people/"+id(0)),
		get("admin/list", "/admin/v1/directory/list?limit=1000&text="+common).orRefused(),
		get("admin/search", "/admin/v1/directory/search?limit=1000&text="+common).orRefused(),
		get("admin/status", "/admin/v1/directory?tenant="+tenant.String()),
	}
}

func scimReads() []request {
	const users, groups = "/scim/v2/Users?count=1000&", "/scim/v2/Groups?count=1000&excludedAttributes=members&"
	return []request{
		get("scim/page", users),
		get("scim/attributes", users+"attributes="+numbered(2000, ",", "a#.b")),
		get("scim/filter-name", users+`filter=userName eq "aa.1@example.com"`),
		get("scim/filter-copied", users+`filter=displayName co "zz"`).orRefused(),
		get("scim/filter-stored", users+`filter=nickName pr`).orRefused(),
		get("scim/filter-long", users+"filter="+numbered(150, " or ", "title eq 1")[:2040]).orRefused(),
		get("scim/groups", groups),
		get("scim/groups-of-member", groups+`filter=members eq "`+id(0)+`"`),
		get("scim/groups-filter-long", groups+"filter="+numbered(190, " or ", "a# pr")).orRefused(),
		get("scim/whole-group", "/scim/v2/Groups/"+everybody),
	}
}

func scimWrites(people int) []request {
	const deactivate = `{"op":"Replace","path":"active","value":"False"}`
	user, group := func(n int) string { return "/scim/v2/Users/" + id(n) }, "/scim/v2/Groups/"+everybody
	with := func(n int, attributes string) string {
		return strings.TrimSuffix(entraUser(n), "}") + "," + attributes + "}"
	}
	roles := func(count int, entry string) string {
		return `{"op":"add","path":"roles","value":[` + numbered(count, ",", entry) + `]}`
	}
	rename := func(prefix string) string {
		return `{"op":"replace","path":"displayName","value":{` + numbered(10_000, ",", `"`+prefix+`#":1`) + `}}`
	}
	r := rand.New(rand.NewPCG(3, 4))
	twoLetters := list(500_000, "", func(int) string { return string("ab"[r.IntN(2)]) })
	return []request{
		write("scim/put", "PUT", user(0), entraUser(0)),
		write("scim/put-largest", "PUT", user(1), with(1, `"notes":"`+strings.Repeat("<", 500_000)+`"`)),
		patch("scim/patch-largest", user(1), `{"op":"replace","path":"title","value":"Poet"}`),
		write("scim/put-most-names", "PUT", user(2), with(2, numbered(2500, ",", `"`+strings.Repeat("k", 100)+`#":1`))),
		patch("scim/patch-most-names", user(2), numbered(900, ",", `{"op":"add","path":"`+strings.Repeat("k", 99)+`x#","value":1}`)).orRefused(),
		write("scim/put-most-objects", "PUT", user(3), with(3, `"x":[`+numbered(1950, ",", `{"a":1}`)+`]`)),
		patch("scim/patch-most-objects", user(3), roles(1950, `{"a":1}`)),
		write("scim/put-slow-compression", "PUT", user(4), with(4, `"notes":"`+twoLetters+`"`)).orRefused(),
		write("scim/put-photo", "PUT", user(4), with(4, `"photos":[{"value":"data:image/gif;base64,R0lGODlh`+strings.Repeat("A", 349_000)+`"}]`)),
		patch("scim/patch-copies", user(5), roles(1900, "{}"), `{"op":"replace","path":"roles.display","value":"`+strings.Repeat("a", 400_000)+`"}`).orRefused(),
		patch("scim/patch-pairs", user(5), roles(900, `{"a":#}`), roles(900, `{"b":#}`)).orRefused(),
		patch("scim/patch-paths", user(5), numbered(700, ",", `{"op":"add","path":"emails[type eq \"#\" or a co \"b\"].display","value":"x"}`)).orRefused(),
		patch("scim/leaver-slow-compression", user(6), `{"op":"add","path":"notes","value":"`+twoLetters+`"}`, deactivate),
		patch("scim/leaver-most-values", user(6), numbered(260_000, ",", "1"), deactivate),
		patch("scim/leaver-most-states", user(6), `{"op":"add","value":{`+numbered(45_000, ",", `"active":0`)+`}}`, deactivate),
		patch("scim/group-one-member", group, `{"op":"add","path":"members","value":[{"value":"`+id(7)+`"}]}`),
		patch("scim/group-names", group, rename("a"), rename("b")).orRefused(),
		patch("scim/group-dense", group, numbered(12_000, ",", `{"op":"remove","path":"members[a eq 1]"}`)).orRefused(),
		patch("scim/whole-group-patch", group, `{"op":"add","path":"members","value":[`+
			list(people-100, ",", func(n int) string { return `{"value":"` + id(n) + `"}` })+`]}`),
	}
}
