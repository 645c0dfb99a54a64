package csvfile

import (
	"fmt"
	"strings"
	"testing"

	"rollcall/internal/directory"
	"rollcall/internal/testkit"
)

const logins = "Name,Login,Email,Active\nAda,ada,ada@example.com,yes\nBob,bob,bob@example.com,yes\nEve,eve,eve@example.com,yes\n"

func TestBadValueOfALeaverIsLeftOut(t *testing.T) {
	before := mustLoad(t, nil, logins, byMail)
	for column, value := range map[string]string{
		"Name": "E\x1bve", "Phone": "4.9E+12", "Time zone": "Mars", "Groups": strings.Repeat("g", 300), "Disabled": "perhaps", "Login": "ADA",
	} {
		good := map[string]string{"Login": "ada"}[column]
		s, m, err := load(before, fmt.Sprintf("Email,Active,%s\neve@example.com,no,%s\nada@example.com,yes,%s\n", column, value, good), byMail, 0)
		if err != nil || !s.Deactivated(named("eve@example.com")) || !strings.Contains(fmt.Sprint(m.Warnings), fmt.Sprintf("row 2, column %q", column)) {
			t.Errorf("%s: got %v, %+v", column, err, m)
		}
	}
}

func TestLeaverWhoStaysInIsNamed(t *testing.T) {
	before := with(t, mustLoad(t, nil, logins, byMail), directory.Person{User: named("sam@example.com"), DisplayName: "Sam", Source: directory.SCIM})
	s, m, err := load(before, "Login,Email,Active\neve,,no\nkrbtgt,,no\nsam,sam@example.com,no\n", byMail, 0)
	testkit.Must(t, err)
	if !s.Deactivated(named("eve@example.com")) || m.Deactivated != 1 || m.Skipped != 1 {
		t.Errorf("a leaver without an address: %+v", m)
	}
	if said := fmt.Sprint(m.Warnings); !strings.Contains(said, "sign nobody out: 1, such as row 3") || !strings.Contains(said, "provides them: Sam") {
		t.Errorf("got %s", said)
	}
}

func TestRefusedFileKeepsItsCertainDeactivations(t *testing.T) {
	const head, bad, eve = "Name,Login,Email,Active\n", "X,x,none,\n", "Eve,eve,eve@example.com,no\n"
	before := mustLoad(t, nil, logins, byMail)
	for _, c := range []struct{ rows, want string }{
		{bad + eve, "eve"},
		{strings.Repeat(bad, 2*maxErrors) + eve, "eve"},
		{eve + eve, "eve"},
		{eve + `"Bob,bob`, "eve"},
		{"Bob,bob,bob@example.com,perhaps\n" + eve, "eve"},
		{"Pawe\xb3,eve,eve@example.com,no\n", "eve"},
		{"Eve,eve,gone,no\n", "eve"},
		{bad + "Tom,tom,tom@example.com,no\n", "tom"},
		{bad + "Eve,eve,tom@example.com,no\n", "eve tom"},
		{bad + "Ada,ada,ada@example.com,yes\nTom,ada,tom@example.com,no\n", "tom"},
		{eve + "Eve,eve2,EVE@example.com,yes\n", ""},
		{"Eve,eve,eve@example.com,no,yes\n", ""},
		{"Bob,bob,bob@example.com,2\nEve,eve,eve@example.com,0\n", ""},
	} {
		f, err := Read([]byte(head+c.rows), tenant, byMail)
		if err == nil {
			t.Fatalf("%q is accepted", c.rows)
		}
		s, err := before.Apply(f.Deactivations(before).Change)
		testkit.Must(t, err)
		var out []string
		for _, name := range []string{"ada", "bob", "eve", "tom"} {
			if s.Deactivated(named(name + "@example.com")) {
				out = append(out, name)
			}
		}
		if strings.Join(out, " ") != c.want || strings.Contains(listed(s), "Pawe") {
			t.Errorf("%q: want %q deactivated and nothing else changed, got\n%s", c.rows, c.want, listed(s))
		}
	}
}
