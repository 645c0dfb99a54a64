package auth

import (
	"encoding/base64"
	"testing"
)

func TestAsTextAgreesWithTheJSONDecoder(t *testing.T) {
	for _, value := range []string{
		`""`, `"a"`, ` "a b" `, `"Zoë 世界"`, `"a\"b"`, `"\u0041\/"`, `"\\"`, `"\ud800"`, "\"a\xffb\"", `1`, `true`, `["a"]`, `{"a":"b"}`, `null`,
	} {
		c, err := decode(base64.RawURLEncoding.EncodeToString([]byte(`{"x":` + value + `}`)))
		if err != nil {
			t.Fatalf("%s: %v", value, err)
		}
		want, wanted := as[string](c.find("x"))
		if got, ok := asText(c.find("x")); got != want || ok != wanted {
			t.Errorf("%s is %q, %v; want %q, %v", value, got, ok, want, wanted)
		}
	}
}
