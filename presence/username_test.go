package presence_test

import (
	"testing"

	"rollcall/presence"
)

func TestParseNamed(t *testing.T) {
	// The example of RFC 9562, appendix A.4.
	const tenant, mri = "6ba7b810-9dad-11d1-80b4-00c04fd430c8", "8:orgid:2ed6657d-e927-568b-95e1-2665a8aea6a2"
	home := presence.TenantID{1}
	if u, _, err := presence.ParseNamed(tenant+"/www.example.com", home); err != nil || u.String() != tenant+"/"+mri {
		t.Errorf("%v, %v", u, err)
	}
	for text, want := range map[string]string{
		mri: "", tenant: "", " alice\r\n": "alice", "a/b": "a/b", "name:1:x": "1:x", "name:" + tenant: tenant,
		"": "error", "name:": "error", "8:orgid:2ed6": "error", "a\x00": "error", "\xff": "error",
	} {
		_, name, err := presence.ParseNamed(text, home)
		if err != nil {
			name = "error"
		}
		if name != want {
			t.Errorf("%q is %q, want %q", text, name, want)
		}
	}
}

func FuzzParseNamed(f *testing.F) {
	f.Add("name:a/b")
	f.Fuzz(func(t *testing.T, text string) {
		if u, _, err := presence.ParseNamed(text, presence.TenantID{1}); err == nil && !u.Valid() {
			t.Errorf("%q gives %v", text, u)
		}
	})
}
