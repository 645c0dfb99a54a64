package auth

import (
	"testing"
)

func TestOnlyAVouchedAddressIsTheMail(t *testing.T) {
	const entra = `"iss":"https://login.microsoftonline.com/t/v2.0"`
	for payload, want := range map[string]string{
		`"email":"a@x","email_verified":true`:                   "a@x",
		`"email":"a@x","email_verified":"True"`:                 "a@x",
		`"email":"a@x","email_verified":false`:                  "",
		`"email":"a@x"`:                                         "",
		`"upn":"a@x","oid":"o","tid":"t","iss":"https://other"`: "",
		entra + `,"email":"a@x","xms_edov":true`:                "a@x",
		entra + `,"email":"a@x","preferred_username":"b@x"`:     "b@x",
		entra + `,"preferred_username":"b@x","idp":"live.com"`:  "",
		entra + `,"preferred_username":"+15550100"`:             "",
	} {
		if got := ClaimsProfile(&Identity{}, []byte("{"+payload+"}")).Mail; got != want {
			t.Errorf("%s: %q, want %q", payload, got, want)
		}
	}
}

func FuzzProfile(f *testing.F) {
	f.Add([]byte(`{"name":"a","email":"a@x","email_verified":[true],"iss":"https://sts.windows.net/","upn":7}`))
	f.Fuzz(func(t *testing.T, payload []byte) {
		if p := ClaimsProfile(&Identity{}, payload); p.Mail != "" && p.UnverifiedMail != "" {
			t.Errorf("%+v has both kinds of address", p)
		}
	})
}
