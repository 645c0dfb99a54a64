package clustertest

import (
	"errors"
	"io"
	"testing"

	"rollcall/messages"
	"rollcall/test/clustertest/calls"
)

func TestWrongAnswersAreFound(t *testing.T) {
	publish := &calls.Call{Transport: calls.HTTP, Method: "POST", Path: "/v1/publish"}
	for _, c := range []struct {
		call   *calls.Call
		got    answer
		faulty bool
		want   breach
	}{
		{publish, answer{status: 200}, false, nothing},
		{publish, answer{status: 429, code: "publish_rate"}, false, nothing},
		{publish, answer{status: 503, code: "going_away"}, true, nothing},
		{publish, answer{status: 503, code: "going_away"}, false, needless5xx},
		{publish, answer{status: 503, code: "no_such_code"}, true, needless5xx},
		{publish, answer{status: 500, code: "internal"}, true, internalError},
		{publish, answer{status: 400, code: "bad_request"}, true, refusedLegal},
		{publish, answer{err: errors.New("reset")}, true, nothing},
		{publish, answer{err: errors.New("reset")}, false, noAnswer},
		{publish, answer{status: 501}, true, needless5xx},
		{&calls.Call{Path: "/v1.0/me"}, answer{status: 501}, false, nothing},
		{&calls.Call{Path: "/v1.0/me/photo"}, answer{status: 404, code: "not_found"}, false, nothing},
		{&calls.Call{Path: "/v1.0/me/presence"}, answer{status: 404, code: "not_found"}, false, refusedLegal},
	} {
		if got := wrong(c.call, c.got, c.faulty); got != c.want {
			t.Errorf("%s answered %+v, faulty %t: %s, want %s", c.call.Path, c.got, c.faulty, got, c.want)
		}
	}
}

func TestMissingAcknowledgedValuesAreFound(t *testing.T) {
	a := newAnybody(t.Context(), nil)
	say := func(name, value string, got answer) {
		a.keep(&calls.Call{Transport: calls.HTTP, User: 7, Keeps: map[string]string{name: value}}, got)
	}
	acked, lost := answer{status: 200}, answer{err: errors.New("reset")}
	say(calls.Note, "first", acked)
	say(calls.Note, "refused", answer{status: 429})
	say(calls.Note, "unsure", lost)
	say(calls.Location+"manual", "Office desk", acked)
	say(calls.Block+"8:a", "true", acked)
	note := func(text string) *messages.ItemJSON {
		return &messages.ItemJSON{Note: &messages.NoteJSON{Content: text}}
	}
	at := func(source string) *messages.ItemJSON {
		return &messages.ItemJSON{Location: &messages.LocationJSON{Type: "Office", Source: source, PlaceID: "desk"}}
	}
	for _, c := range []struct {
		name    string
		it      *messages.ItemJSON
		blocked map[string]bool
		there   bool
	}{
		{calls.Note, note("first"), nil, true},
		{calls.Note, note("unsure"), nil, true},
		{calls.Note, note("refused"), nil, false},
		{calls.Note, &messages.ItemJSON{}, nil, false},
		{calls.Location + "manual", at("Manual"), nil, true},
		{calls.Location + "manual", &messages.ItemJSON{}, nil, false},
		{calls.Block + "8:a", &messages.ItemJSON{}, map[string]bool{"8:a": true}, true},
		{calls.Block + "8:a", &messages.ItemJSON{}, nil, false},
	} {
		value, known := found(c.name, c.it, c.blocked)
		if got := known && a.kept[owner{0, 7}][c.name].is(value); got != c.there {
			t.Errorf("%s with %+v: there is %t, want %t", c.name, c.it, got, c.there)
		}
	}
}

// An automatic location is ignored while the user appears offline, and the same type without a place keeps the stored
// place.
func TestLocationsThatMayBeAbsentAreNotReportedMissing(t *testing.T) {
	a := newAnybody(t.Context(), nil)
	say := func(name, value string) {
		a.keep(&calls.Call{User: 7, Keeps: map[string]string{name: value}}, answer{status: 200})
	}
	there := func(value string) bool { return a.kept[owner{0, 7}][automatic].is(value) }
	say(automatic, "Office desk")
	say(automatic, "Office ")
	if there("") || there("Remote ") || !there("Office desk") {
		t.Errorf("somebody is at the desk: %+v", a.kept[owner{0, 7}][automatic])
	}
	say(calls.Hides, "true")
	say(automatic, "Remote ")
	if !there("Office ") || !there("Remote ") || there("") {
		t.Errorf("either place may be there while somebody hides: %+v", a.kept[owner{0, 7}][automatic])
	}
	say(calls.Hides, "")
	say(automatic, "")
	if !there("") {
		t.Error("what was taken back is missed")
	}
}

// A node that drains refuses a stream with an error event, and closes it a moment later.
func TestOnlyAWelcomedConnectionIsUsedAgain(t *testing.T) {
	for first, want := range map[string]bool{"welcome": true, "error": false} {
		frames := make(chan told, 1)
		frames <- told{Type: first}
		var user talk
		stream := &calls.Call{Transport: calls.Events}
		user.begin(stream, func() { close(frames) }, func() (told, error) {
			if f, ok := <-frames; ok {
				return f, nil
			}
			return told{}, io.EOF
		})
		user.await("welcome", 0)
		if got := user.at(stream, calls.Events); got != want {
			t.Errorf("after %s: connected = %t, want %t", first, got, want)
		}
		user.leave()
	}
}
