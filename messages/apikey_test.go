package messages

import (
	"regexp"
	"testing"
)

func FuzzAPIKeyID(f *testing.F) {
	for _, seed := range []string{"rck-abcdefgh2345", "rck-abcdefgh2345-secret", "rck-abcdefgh2345x", "rck-abc1efgh2345", "rck-", "rck-abcdéfgh234"} {
		f.Add(seed)
	}
	form := regexp.MustCompile(`^(rck-[a-z2-7]{12})(-|$)`)
	f.Fuzz(func(t *testing.T, text string) {
		id, ok := APIKeyID(text)
		if want := form.FindStringSubmatch(text); ok != (want != nil) || ok && id != want[1] {
			t.Errorf("%q: got %q and %t, want %q", text, id, ok, want)
		}
	})
}
