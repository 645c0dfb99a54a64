package presence

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// lastReleased is the last activity of the releases. Tests that list activities by hand stop there, because the numbers,
// pairs and order of these must never change. The tests in this file cover later ones.
const lastReleased = ActFocusing

// futureActivity stands for an activity of a newer release.
const futureActivity Activity = 200

func TestEveryActivityHasItsOwnName(t *testing.T) {
	for _, a := range Activities() {
		if got, err := ParseActivity(a.String()); err != nil || got != a || a.String() == "" {
			t.Errorf("activity %d has the name %q, which parses as %d, %v", a, a, got, err)
		}
	}
	source, err := os.ReadFile("values.go")
	if n := len(regexp.MustCompile(`(?m)^\tAct\w+( Activity = iota)?$`).FindAll(source, -1)); err != nil || n != len(activities) {
		t.Errorf("values.go has %d constants (%v) and %d rows of activities", n, err, len(activities))
	}
}

func TestManualListsTheLegalPairs(t *testing.T) {
	page, err := os.ReadFile("../docs/protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| `(\\w+)` \\|([^|]+)\\|( yes | )\\|( yes | )\\|( yes | )\\|( yes | )\\|$").FindAllStringSubmatch(string(page), -1)
	for column, by := range []setter{byClient, byAppSource, byPreference, byApp} {
		var documented, legal []string
		for _, row := range rows {
			for activity := range strings.SplitSeq(row[2], ",") {
				if row[3+column] == " yes " {
					documented = append(documented, row[1]+"/"+strings.Trim(activity, "` "))
				}
			}
		}
		for _, p := range by.pairs() {
			legal = append(legal, p.availability.String()+"/"+p.activity.String())
		}
		slices.Sort(documented)
		slices.Sort(legal)
		if diff := cmp.Diff(legal, documented); diff != "" {
			t.Errorf("docs/protocol.md, Legal pairs, source %d (-code +manual):\n%s", column+1, diff)
		}
	}
}

func TestUnknownActivityIsKeptButCannotBePublished(t *testing.T) {
	for name, build := range map[string]func(Availability, Activity) Element{
		"client": func(a Availability, act Activity) Element {
			return Element{Key: SessionKey("1"), Value: Session{Availability: a, Activity: act, Leased: true}}
		},
		"app": func(a Availability, act Activity) Element {
			return Element{Key: SessionKey("1"), Value: Session{Availability: a, Activity: act, App: true}}
		},
		"preferred": func(a Availability, act Activity) Element {
			return Element{Key: PreferredKey, Value: Preferred{Availability: a, Activity: act}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			u := newUser(t)
			put := func(e Element) Mutation { return Mutation{Op: Put, Key: e.Key, Value: e.Value, Expires: u.ends(hour)} }
			e := build(Busy, futureActivity)
			u.must(u.client("0", "Away/Away", Web))
			u.refused(ErrPair, put(e))
			if err := e.Check(); err != nil {
				t.Fatalf("an element of a newer node is refused: %v", err)
			}
			u.rec.Merge(e)
			if s := u.state(); s.Availability != Busy || s.Activity != futureActivity {
				t.Errorf("the state is %s/%s, want the stored pair", s.Availability, s.Activity)
			}
			u.must(put(e)) // a repetition of the stored pair
			u.refused(ErrPair, put(build(Away, futureActivity)))
			u.refused(ErrPair, put(build(Busy, futureActivity+1)))
			for _, bad := range []Element{build(PresenceUnknown, futureActivity), build(Offline+1, futureActivity), build(Busy, ActAway)} {
				if err := bad.Check(); !isError(err, ErrPair) {
					t.Errorf("Check(%+v) = %v, want ErrPair", bad.Value, err)
				}
			}
		})
	}
	if futureActivity.Settable() || ActFocusing.Settable() || !ActOffWork.Settable() {
		t.Error("Settable must hold for OffWork, and not for Focusing or an unknown activity")
	}
}

func TestUnknownActivityIsShownAsPlain(t *testing.T) {
	for a, want := range strings.Fields("PresenceUnknown Available Inactive Busy Busy DoNotDisturb BeRightBack Away Offline PresenceUnknown") {
		if got := futureActivity.OrPlain(Availability(a)); got.String() != want {
			t.Errorf("with %s: got %s, want %s", Availability(a), got, want)
		}
	}
	if got := ActInACall.OrPlain(Busy); got != ActInACall {
		t.Errorf("a known activity became %s", got)
	}
}
