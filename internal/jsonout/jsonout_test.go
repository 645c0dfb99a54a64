package jsonout_test

import (
	"encoding/json"
	"testing"

	"rollcall/internal/jsonout"
)

func FuzzStringIsThatOfEncodingJSON(f *testing.F) {
	for c := range 256 {
		f.Add(string([]byte{'a', byte(c)}))
	}
	f.Add("")
	f.Add("Grüße\u2028")
	f.Fuzz(func(t *testing.T, s string) {
		want, _ := json.Marshal(s)
		if got := string(jsonout.String([]byte("["), "1,", s)); got != "[1,"+string(want) {
			t.Errorf("got %s, want [1,%s", got, want)
		}
	})
}

func TestAReleasedBufferComesBackEmpty(t *testing.T) {
	for range 10 {
		b := jsonout.NewBuffer()
		if len(b.Bytes) != 0 {
			t.Fatalf("a new buffer has %q", b.Bytes)
		}
		b.Bytes = append(b.Bytes, "private"...)
		b.Release()
	}
}
