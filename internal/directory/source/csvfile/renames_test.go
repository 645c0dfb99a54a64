package csvfile

import (
	"strings"
	"testing"

	"rollcall/internal/directory"
	"rollcall/internal/testkit"
)

const (
	numbered = "Employee ID,Name,Email\n1,Ada King,ada@example.com\n2,Bob Ray,bob@example.com\n"
	chen     = "3,Mei Chen,chen@example.com\n"
	wong     = "3,Mei Wong,wong@example.com\n"
)

func summaryOf(t *testing.T, s *directory.Snapshot, text string) directory.Summary {
	t.Helper()
	_, m, err := load(s, text, byMail, 0)
	testkit.Must(t, err)
	plan, err := s.Plan(m.Change)
	testkit.Must(t, err)
	return plan.Summary
}

func TestEmployeeIDCarriesARename(t *testing.T) {
	s := mustLoad(t, nil, "Email,Team\nchen@example.com,Sales\n", byMail) // releases have stored no employee ids
	s = mustLoad(t, s, numbered+chen, byMail)
	if !s.Active(named("chen@example.com")) || s.HasRenamed() {
		t.Fatal("the employee id has changed a user id")
	}
	s, m, err := load(s, numbered+wong, byMail, 5)
	testkit.Must(t, err)
	expect(t, s, "Ada King|ada@example.com", "Bob Ray|bob@example.com", "Mei Wong|wong@example.com|Sales|[Sales]")
	if to, _ := s.Successor(named("chen@example.com")); to != named("wong@example.com") || len(m.Missing) > 0 {
		t.Errorf("the successor is %v, and %v are missing", to, m.Missing)
	}
	if got := summaryOf(t, s, numbered+wong+"4,Li Chen,chen@example.com\n"); got != (directory.Summary{Added: 1, Unchanged: 3}) {
		t.Errorf("a newcomer with the former address: %+v", got)
	}
}

func TestRenameNeedsMoreThanTheSameNumber(t *testing.T) {
	s := mustLoad(t, nil, numbered+chen, byMail)
	for name, c := range map[string]struct {
		text    string
		renamed int
	}{
		"a new domain":          {strings.ReplaceAll(numbered+chen, ".com", ".org"), 3},
		"the family name first": {numbered + "3,\"Wong, Mei\",wong@example.com\n", 1},
		"a reused number":       {numbered + "3,Li Chen,li@example.com\n", 0},
		"a number in two rows":  {numbered + "3,Mei Chen,mei@example.com\n" + wong, 0},
		"both are listed":       {numbered + wong + "4,Mei Chen,Chen@example.com\n", 0},
		"row numbers":           {strings.TrimPrefix(numbered, "Employee ") + wong, 0},
		"another company":       {"Employee ID,Name,Email\n1,Al,al@example.org\n2,Jo,jo@example.org\n" + wong, 0},
	} {
		if _, m, err := load(s, c.text, byMail, 0); err != nil || len(m.Change.Renames) != c.renamed {
			t.Errorf("%s: want %d renames: %v", name, c.renamed, err)
		}
	}
}

func TestEmployeeIDNeitherNamesTheUserNorReplacesAGUID(t *testing.T) {
	if !mustLoad(t, nil, numbered, Options{Names: true}).Active(named("ada@example.com")) {
		t.Error("the address no longer names the user")
	}
	const head = "Object ID,Email\n11111111-2222-4333-8444-555555555555,"
	s := mustLoad(t, mustLoad(t, nil, head+"chen@example.com\n", byMail), numbered+chen, byMail)
	if got := summaryOf(t, s, head+"wong@example.com\n"); got.Renamed != 1 {
		t.Errorf("a rename by GUID: %+v", got)
	}
}

func TestALeaverStaysOutUnderANewAddress(t *testing.T) {
	for name, later := range map[string]string{"among others": numbered + wong, "alone": "Employee ID,Name,Email\n" + wong} {
		s := mustLoad(t, mustLoad(t, nil, numbered+chen, byMail), "Email,Active\nchen@example.com,no\n", byMail)
		s = mustLoad(t, s, later, byMail)
		if to, _ := s.Successor(named("chen@example.com")); to != named("wong@example.com") || !s.Refuses(to, "wong@example.com") {
			t.Errorf("%s: she is not one person who is out:\n%s", name, listed(s))
		}
	}
}

func TestRenameToAnAddressThatHasSignedIn(t *testing.T) {
	o := Options{Names: true, UserClaim: "email"}
	s := with(t, mustLoad(t, nil, "Name,Email,Title\nMei Chen,chen@example.com,Cook\n", o),
		directory.Person{User: named("wong@example.com"), DisplayName: "Mei Wong", Mail: "wong@example.com", Source: directory.Claims})
	id, _ := named("chen@example.com").GUID()
	for name, text := range map[string]string{
		"in the page":  "Rollcall ID,Display name,Mail\n" + id + ",Mei Wong,wong@example.com\n",
		"in an export": strings.NewReplacer("Chen", "Wong", "chen@", "wong@").Replace(exported(t, s)),
	} {
		t.Run(name, func(t *testing.T) { expect(t, mustLoad(t, s, text, o), "Mei Wong|wong@example.com|Cook") })
	}
}
