package front

import (
	"errors"
	"strings"
	"testing"

	"rollcall/messages"
)

// publication decodes a source and reads it.
func publication(text string) error {
	_, _, err := mutate(text, Origin{Endpoint: "tab-1"})
	return err
}

func TestMisspelledFieldsOfASource(t *testing.T) {
	for text, want := range map[string]string{
		`{"source":"calendar","events":[]}`:                                                              `events: no such field, it is called "entries" here`,
		`{"source":"note","content":"x"}`:                                                                `"note"`,
		`{"source":"note","note":"x","Pined":true}`:                                                      `Pined: no such field, it is called "pinned"`,
		`{"source":"app","key":"a","availability":"Away","expirationDuration":"PT4H"}`:                   `"duration"`,
		`{"source":"app","sessionId":"a","availability":"Away"}`:                                         `"key"`,
		`{"source":"app","key":"a","availabilityy":"Away"}`:                                              `"availability"`,
		`{"source":"location","location_type":"office"}`:                                                 `"locationType"`,
		`{"source":"location","locationType":"office","place-id":"x"}`:                                   `"placeId"`,
		`{"source":"call","key":"c","partys":3}`:                                                         "",
		`{"source":"call","key":"c","party":3,"parties ":3}`:                                             `"parties"`,
		`{"source":"calendar","entries":[{"kind":"meeting","start":"2026-11-22T09:00:00Z","ende":"x"}]}`: "",
		`{"source":"calendar","entries":[{"kind":"outOfOffice","massage":"x"}]}`:                         `entries.massage: no such field, it is called "message"`,
		`{"sorce":"note","note":"x"}`:                                                                    `"source"`,
		`{"source":"note","text":"x"}`:                                                                   `note: is missing, and "text" is no field here`,
		`{"source":"calendar","appointments":[]}`:                                                        `entries: is missing, and "appointments"`,
		`{"source":"location","locationType":"unspecified","building":"hq"}`:                             `placeId: is missing, and "building"`,
		`{"source":"note","` + strings.Repeat("x", 500) + `":"y"}`:                                       `note: is missing, and "` + strings.Repeat("x", 64) + `"`,
		`{"source":"note","text":"x"` + many(20) + `}`:                                                   `note: is missing`,
		`{"source":"app","key":"a","availability":"Away","expirationDuration":"PT4H"` + many(20) + `}`:   `"duration"`,
	} {
		err := publication(text)
		if want != "" && (err == nil || !errors.Is(err, messages.ErrBadRequest) || !strings.Contains(err.Error(), want)) {
			t.Errorf("%.100s: %v, want %s", text, err, want)
		}
		if want == "" && err != nil && strings.Contains(err.Error(), "is called") {
			t.Errorf("%.100s: %v", text, err)
		}
	}
}

// many returns n extra JSON members, to exercise objects with many names.
func many(n int) string {
	s := ""
	for i := range n {
		s += `,"` + strings.Repeat("z", i+9) + `":1`
	}
	return s
}

// Fields of newer clients and a sender's own fields are ignored.
func TestUnrelatedUnknownFieldsAreIgnored(t *testing.T) {
	for _, text := range []string{
		`{"source":"note"}`, `{"source":"calendar"}`, `{"source":"note","note":"","trace":"1"}`,
		`{"source":"calendar","entries":[],"events":[]}`, `{"source":"note","clear":true,"content":"x"}`,
		`{"source":"note","@odata.type":"#x"}`, `{"source":"note","odata.type":"x","note@odata.type":"#String"}`,
		`{"source":"app","key":"a","availability":"Away","service":"crm","node":"n1","name":"x","timestamp":1,"reason":{"note":"x"}}`,
		`{"source":"app","key":"a","availability":"Away","duration":"PT5M","expirationDuration":"PT4H"}`,
		`{"source":"calendar","entries":[{"kind":"meeting","start":"2026-11-22T09:00:00Z","end":"2026-11-22T10:00:00Z","subject":"x","id":"7"}]}`,
		`{"source":"client","availability":"Away","entries":null,"parties":0,"note":"","locationType":"","future":[1,{"a":2}]}`,
	} {
		if err := publication(text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func BenchmarkDecodePublish(b *testing.B) {
	text := []byte(`{"type":"publish","id":17,"source":"client","availability":"Busy","activity":"InACall"}`)
	b.ReportAllocs()
	for b.Loop() {
		var s struct {
			Type string `json:"type"`
			ID   uint64 `json:"id"`
			Source
		}
		if err := Decode(text, &s); err != nil {
			b.Fatal(err)
		}
	}
}
