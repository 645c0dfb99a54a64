package directory

import (
	"slices"
	"testing"

	"rollcall/presence"
)

func byName(name string) presence.UserID {
	u, _ := presence.NamedUser(home, name)
	return u
}

// Release 0.3.0 stores no Folded, and may have two entries of one person: that of the source and that of the sign-in.
func TestEntriesOfTheThirdReleaseMatchInAnyLetterCase(t *testing.T) {
	const listed, signed = "Ada@Example.com", "ada@EXAMPLE.com"
	for _, old := range []Person{{Source: LDAP, Mail: listed}, {Source: SCIM, UserName: listed}, {Source: SCIM, ExternalID: listed}, {Source: CSV, Extra: listed}} {
		old.User, old.SourceID, old.Inactive = byName(listed), "1", true
		r, claimed := ListedRecord(old.User.MRI), ClaimedRecord(byName(signed).MRI)
		r.Value, claimed.Value = EncodePerson(&old), EncodePerson(&Person{Source: Claims, Mail: signed})
		s := New(home, true).Merge([]Record{r, claimed})
		if !s.Refuses(byName(signed), signed) || s.Refuses(byName("bert"), "bert") {
			t.Errorf("%+v: the deactivation does not refuse exactly the other spelling", old)
		}
		s.Respell(&old, listed)
		if s = apply(t, s, Change{People: []Person{old}}); s.Counts().People != 0 || !s.Deactivated(byName(signed)) {
			t.Errorf("%+v: the next write leaves %+v", old, s.Counts())
		}
	}
}

func TestSourceMayListNamesThatDifferOnlyInCase(t *testing.T) {
	s := New(home, true)
	for range 2 {
		for _, name := range []string{"abc", "ABC"} {
			p := Person{User: byName(name), Source: LDAP, SourceID: name, Inactive: name == "abc"}
			s.Respell(&p, name)
			s = apply(t, s, Change{People: []Person{p}})
		}
	}
	if !s.Refuses(byName("abc"), "abc") || s.Refuses(byName("ABC"), "ABC") {
		t.Errorf("the two were taken for one: %+v", s.Counts())
	}
}

func TestFormerNameIsRefusedInAnyCaseUntilSomebodyElseHasIt(t *testing.T) {
	s := New(home, true)
	list := func(sourceID, name string) {
		p := Person{User: byName(name), Source: LDAP, SourceID: sourceID}
		s.Respell(&p, name)
		s = apply(t, s, Change{People: []Person{p}})
	}
	list("1", "First")
	list("1", "second")
	list("1", "third")
	s = apply(t, s, Change{Leavers: []presence.UserID{byName("third")}})
	for _, name := range []string{"First", "FIRST", "second"} {
		if !s.Refuses(byName(name), name) {
			t.Errorf("%s can sign in", name)
		}
	}
	if list("2", "second"); s.Refuses(byName("second"), "second") || slices.Contains(s.RetiredIDs(byName("third")), byName("second")) {
		t.Error("the newcomer is taken for the former holder of the name")
	}
	s = apply(t, s, Change{Leavers: []presence.UserID{byName("second")}})
	if to, retired := s.Successor(byName("second")); retired || !s.Refuses(byName("First"), "First") {
		t.Errorf("after the newcomer has left, their id is a former id of %v", to)
	}
}
