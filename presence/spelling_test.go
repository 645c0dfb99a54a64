package presence

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// spellings are the forms in which other systems and people write one GUID.
var spellings = map[string]func(string) string{
	"as it is":              func(s string) string { return s },
	"capitals":              strings.ToUpper,
	"braces":                func(s string) string { return "{" + strings.ToUpper(s) + "}" },
	"brackets":              func(s string) string { return "(" + s + ")" },
	"no hyphens":            func(s string) string { return strings.ReplaceAll(s, "-", "") },
	"a URN":                 func(s string) string { return "urn:uuid:" + s },
	"a line of a file":      func(s string) string { return s + "\r\n" },
	"a cell":                func(s string) string { return "\u00a0" + s + "\t" },
	"a mark before it":      func(s string) string { return "\ufeff" + s },
	"marks without width":   func(s string) string { return s[:9] + "\u200b" + s[9:] + "\u200e" },
	"hyphens that stay":     func(s string) string { return strings.ReplaceAll(s, "-", "\u2011") },
	"dashes of a letter":    func(s string) string { return strings.ReplaceAll(s, "-", "–") },
	"full width":            func(s string) string { return strings.Map(wide, s) },
	"braces with a line in": func(s string) string { return " { " + s + "\n}" },
}

func wide(c rune) rune { return c - '!' + 0xff01 }

// Two random spellings of one GUID must name the same tenant, user, session and call.
func TestSpellings(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	names := make([]string, 0, len(spellings))
	for name := range spellings {
		names = append(names, name)
	}
	slices.Sort(names)
	for range 500 {
		id := fmt.Sprintf("%08x-%04x-4%03x-8%03x-%012x", rnd.Uint32(), rnd.IntN(1<<16), rnd.IntN(1<<12), rnd.IntN(1<<12), rnd.Uint64()>>16)
		one, two := names[rnd.IntN(len(names))], names[rnd.IntN(len(names))]
		a, b := spellings[one](id), spellings[two](id)
		if tenant, err := ParseTenant(a); err != nil || tenant.String() != id {
			t.Errorf("%s: tenant %q is %s, %v", one, a, tenant, err)
		}
		want := UserID{tenantA, "8:orgid:" + id}
		for _, text := range []string{a, "8:orgid:" + a, " 8:OrgID:" + strings.TrimSpace(a) + "\n"} {
			if u, err := ParseTarget(text, tenantA); err != nil || u != want {
				t.Errorf("%s: user %q is %s, %v", one, text, u, err)
			}
		}
		if u, err := OrgUser(tenantA, b); err != nil || u != want {
			t.Errorf("%s: user %q is %s, %v", two, b, u, err)
		}
		for kind, key := range map[string]func(string) Key{"session": AppSessionKey, "call": CallKey} {
			if err := replaced(key(PlainID(a)), key(PlainID(b))); err != nil {
				t.Errorf("%s %q, then %s %q: %v", kind, a, kind, b, err)
			}
		}
	}
}

// replaced publishes under a, publishes another value under b, and clears a. One element must be live after each
// publish, and none after the clear.
func replaced(a, b Key) error {
	var r Record
	now := time.UnixMilli(1e12)
	value := Value(Call{Parties: 2})
	if kind, _ := a.Split(); kind == KindSession {
		value = Session{Availability: Away, Activity: ActAway, App: true}
	}
	for i, m := range []Mutation{
		{Op: Put, Key: a, Value: value, Expires: 2e12}, {Op: Put, Key: b, Value: value, Expires: 3e12},
		{Op: Clear, Key: a, MustExist: true},
	} {
		if _, err := r.Apply(r.Resolve([]Mutation{m}, now), Stamp{Version: Version(i + 1)}, now); err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
		var live []Element
		for _, e := range r.Elements() {
			if e.Live(now) {
				live = append(live, e)
			}
		}
		if want := [][]int64{{2e12}, {3e12}, nil}[i]; len(live) != len(want) || len(live) == 1 && live[0].Expires != want[0] {
			return fmt.Errorf("step %d leaves %v", i, live)
		}
	}
	return nil
}

// A store may hold both spellings, written by a release that compared ids by their text.
func TestResolveClearsASecondSpellingOfAnID(t *testing.T) {
	now := time.UnixMilli(1e12)
	lower, upper := AppSessionKey(guid), AppSessionKey(strings.ToUpper(guid))
	away := Session{Availability: Away, Activity: ActAway, App: true}
	for _, op := range []Op{Put, Clear} {
		for _, by := range []Key{lower, upper, AppSessionKey(strings.ReplaceAll(guid, "-", ""))} {
			var r Record
			for _, k := range []Key{lower, upper, AppSessionKey("other"), SessionKey(guid)} {
				r.Merge(Element{Key: k, Stamp: Stamp{Version: 1}, Expires: 2e12, Value: away})
			}
			ms := r.Resolve([]Mutation{{Op: op, Key: by, Value: away, Expires: 3e12, MustExist: true}}, now)
			if _, err := r.Apply(ms, Stamp{Version: 2}, now); err != nil {
				t.Fatal(err)
			}
			var left []string
			for _, e := range r.Elements() {
				if e.Live(now) {
					left = append(left, fmt.Sprint(e.Expires))
				}
			}
			want := "[2000000000000 2000000000000]" // the other one, and the client's own
			if op == Put {
				want = "[2000000000000 2000000000000 3000000000000]"
			}
			if slices.Sort(left); fmt.Sprint(left) != want {
				t.Errorf("operation %d under %s leaves %v", op, by, left)
			}
		}
	}
}

// Ids that are not GUIDs are case-sensitive.
func TestOtherIDsKeepTheirCase(t *testing.T) {
	var r Record
	now := time.UnixMilli(1e12)
	r.Merge(Element{Key: CallKey("Call-1"), Stamp: Stamp{Version: 1}, Value: Call{Parties: 2}})
	ms := r.Resolve([]Mutation{{Op: Clear, Key: CallKey("call-1"), MustExist: true}}, now)
	if _, err := r.Apply(ms, Stamp{Version: 2}, now); !isError(err, ErrNoSession) {
		t.Errorf("another call was ended: %v", err)
	}
	for in, want := range map[string]string{" a b ": "a b", "{": "{", "": "", "{}": "", "a\u200b": "a", "ä": "ä"} {
		if got := PlainID(in); got != want {
			t.Errorf("%q is %q", in, got)
		}
	}
}

func BenchmarkResolve(b *testing.B) {
	var r Record
	now := time.UnixMilli(1e12)
	for i := range 50 {
		key := AppSessionKey(fmt.Sprintf("%08x%s", i, guid[8:]))
		r.Merge(Element{Key: key, Value: Session{}, Expires: 2e12})
	}
	ms := []Mutation{{Op: Put, Key: AppSessionKey(guid)}}
	for b.Loop() {
		if ms = r.Resolve(ms, now); len(ms) != 1 {
			b.Fatal(ms)
		}
	}
}

func TestSplitIDs(t *testing.T) {
	for text, want := range map[string]string{"8:a": "8:a", "8:a, 8:b;8:c;\r\n": "8:a| 8:b|8:c", "8:a|8:b,": "8:a|8:b", "": "", ",": ""} {
		if got := strings.Join(SplitIDs(strings.Split(text, "|")), "|"); got != want {
			t.Errorf("%q is %q", text, got)
		}
	}
}
