package admin

import (
	"testing"

	"rollcall/test/testkit"
)

// The sums are those that nodes of 1.1.0 report.
func TestBothReleasesSumADefaultPolicyAlike(t *testing.T) {
	sum := func(settings string) string {
		d, err := ParseDefaults(settings)
		testkit.Must(t, err)
		return sumOfDefault(d.Policy)
	}
	for settings, want := range map[string]string{"privacyMode=true": "ed2bc42dd3216895", "federation=open history=72h": "28bcf749ac1b991d"} {
		if got := sum(settings); got != want {
			t.Errorf("%s: got %s, want %s", settings, got, want)
		}
		if sum(settings+" background=2h") == want {
			t.Errorf("%s: another background has the same sum", settings)
		}
	}
}
