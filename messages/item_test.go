package messages_test

import (
	"encoding/json"
	"testing"
	"time"

	"rollcall/messages"
	"rollcall/test/testkit"
)

func TestAppendMembersWritesWhatTheTagsSay(t *testing.T) {
	full, items := testkit.VaryFields(messages.ItemJSON{})
	items["full"] = full
	items["zero"] = messages.ItemJSON{}
	items["empty parts"] = messages.ItemJSON{
		OutOfOffice: &messages.OOFJSON{}, Note: &messages.NoteJSON{}, Location: &messages.LocationJSON{}, Forced: &messages.ForcedJSON{},
	}
	items["forced for ever"] = messages.ItemJSON{Forced: &messages.ForcedJSON{WithoutDevice: true}}
	for name, it := range items {
		want, err := json.Marshal(it)
		testkit.Must(t, err)
		if got := "{" + string(it.AppendMembers(nil)) + "}"; got != string(want) {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
}

func TestTimeJSONHasThreeDecimals(t *testing.T) {
	for _, ms := range []int64{1, -1, 1_800_000_000_000, 1_800_000_000_010, 1_800_000_000_987, 1 << 62} {
		if got, want := messages.TimeJSON(ms), time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
