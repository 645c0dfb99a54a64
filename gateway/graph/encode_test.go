package graph

import (
	"encoding/json"
	"testing"

	"rollcall/internal/jsonout"
	"rollcall/presence"
	"rollcall/test/testkit"
)

func TestPresencesAreWrittenAsTheirTagsSay(t *testing.T) {
	full, variants := testkit.VaryFields(resource{})
	all := []any{&full, &resource{}, &resource{StatusMessage: &statusMessage{}}}
	for _, r := range variants {
		all = append(all, &r)
	}
	page, _ := testkit.VaryFields(collection{}, "collection.Value")
	page.Value = all
	for _, c := range []collection{page, {Value: all[:1]}, {Value: []any{&full, "other"}}, {Value: []any{}}} {
		want, err := json.Marshal(c)
		testkit.Must(t, err)
		if got, err := encode(c, new(jsonout.Buffer)); err != nil || string(got) != string(want) {
			t.Errorf("%v:\n got %s\nwant %s", err, got, want)
		}
	}
}

func TestNoLocationIsSpelledLikeTheOthers(t *testing.T) {
	if want := (workLocation{Type: camel(presence.LocationUnspecified.String()), Source: camel(presence.SourceNone.String())}); noLocation != want {
		t.Errorf("got %v, want %v", noLocation, want)
	}
}
