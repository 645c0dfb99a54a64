package people_test

import (
	"strings"
	"testing"

	"rollcall/cluster/topology"
	"rollcall/persistence/table/tabletest"
)

func TestTheDataOfANoteReachesAllWhoSeeTheNote(t *testing.T) {
	one, two := startPair(t, unlimited)
	one.fill()
	two.eventually("/v1/people/"+mri(1), token(2), "Lovelace")
	one.appear(token(1)).send(`{"type":"enterRoom","room":"doc"}`)
	var watchers []socket
	for i, n := range []*node{one, two} { // one of them is not Ada's owner
		s, _ := n.open(token(2+i), "tab", "")
		s.watch()
		s.send(`{"type":"enterRoom","room":"doc","listen":true}`)
		s.until(`"room".*` + mri(1))
		watchers = append(watchers, s)
	}
	ofAda, backend := "/v1/presence?user="+mri(1), appToken("Presence.Changes.Read.All")
	var last string
	for _, emoji := range []string{"🌴", "☕"} {
		one.has(one.post("/v1/publish", token(1), `{"source":"note","data": { "Emoji":`+"\n"+`"`+emoji+`" }}`), "^200")
		note := `"note":{"content":"","data":{"Emoji":"` + emoji + `"}}`
		for _, s := range watchers {
			s.until(`"batch".*`+note, `"group".*`+note, `"room".*`+note)
		}
		answer := two.get(ofAda, token(2))
		two.has(answer, note)
		if version := field(answer, "version"); version <= last {
			t.Errorf("the version %s follows %s", version, last)
		} else {
			last = version
		}
		two.eventually("/v1/changes?after=start", backend, note)
	}

	two.has(two.get("/v1.0/users/"+guid(1)+"/presence", token(2)), `"statusMessage":null`)
	wall := one.get(ofAda, one.operatorKey("wall"))
	one.has(wall, `"Available"`)
	one.lacks(wall, "note")
	one.change("/v1/me/blocks/"+mri(3), token(1), "")
	two.lacks(two.get(ofAda, token(3)), "note")
	one.has(one.post("/v1.0/me/presence/setStatusMessage", token(1), `{"statusMessage":{"message":{"content":"Back"}}}`), "^200")
	two.has(two.get(ofAda, token(2)), `"note":{"content":"Back"}`)
}

func TestWhatANoteTakesAsData(t *testing.T) {
	t.Parallel()
	n := start(t, unlimited)
	longest := `"` + strings.Repeat("x", 254) + `"`
	for i, tt := range []struct{ fields, answer, shown string }{
		{`"note":"Out","data":false`, "^200", `"note":{"content":"Out","data":false}`},
		{`"data":  ` + longest + `,"pinned":true,"duration":"PT1H"`, "^200", `"note":{"content":"","pinned":true,"data":` + longest},
		{`"note":"Out","data":null`, "^200", `"note":{"content":"Out"}`},
		{`"note":"","data":null`, "^200", `"activity":"Offline"}`},
		{`"data":"x` + longest[1:], "^400 .*data: has 257 bytes as JSON, want at most 256", "before"},
		{`"text":"Out","data":1`, "^400 .*note: is missing", "before"},
	} {
		n.note(10+i, "before")
		n.has(n.post("/v1/publish", token(10+i), `{"source":"note",`+tt.fields+`}`), tt.answer)
		n.has(n.get("/v1/presence?user="+mri(10+i), token(2)), tt.shown)
	}

	n.Front.Actors.Data.Table.UseRoster(tabletest.Roster{"old": topology.NoteDataProtocol - 1})
	n.has(n.post("/v1/publish", token(1), `{"source":"note","note":"Out","data":1}`), "older_member.*the node old .*would drop the data of a note")
	n.note(1, "Out")
}
