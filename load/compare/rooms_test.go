//go:build linux

package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"rollcall/internal/testkit"
	"rollcall/internal/testkit/nodetest"
)

func TestRoomScenariosEndWithRightViewsAtRollcall(t *testing.T) {
	testkit.Slow(t)
	program, err := nodetest.Program()
	testkit.Must(t, err)
	rollcall := system{name: ours, start: roomNodeOf(program)}
	r := run{options: &options{duration: time.Second}, system: rollcall, log: io.Discard, figures: figures{}}
	for _, s := range []roomScenario{
		{name: "typing", rooms: 20, size: 4, typing: 60, moves: 10},
		{name: "fill", rooms: 2, size: 10, fill: true},
		{name: "reconnect", rooms: 2, size: 10, reconnect: true},
		{name: "count", rooms: 1, size: 20, counts: true, moves: 10},
	} {
		testkit.Must(t, s.play(t.Context(), &r))
		if r.figures[s.name+".cpu"] <= 0 || r.crowd.departures != 0 {
			t.Errorf("%s: %d false departures, figures %v", s.name, r.crowd.departures, r.figures)
		}
	}
	table := results{ours: {r.figures}}.roomTable([]system{rollcall})
	if r.figures["typing.p50"] <= 0 || !strings.Contains(table, "| departures that the clients saw | 0 |  |") || strings.Contains(table, "idle") {
		t.Errorf("want a latency, and the rows that were measured:\n%s", table)
	}
}

func TestCrowdFindsWrongViewsAndFalseDepartures(t *testing.T) {
	now := time.Now()
	for want, c := range map[string]struct {
		spoil      func(viewer, other *member)
		departures int
	}{
		"":                     {spoil: func(v, o *member) { o.place(nowhere, now); v.show(o.user, false); v.view.total = 1 }},
		"no state":             {spoil: func(v, _ *member) { v.view.since = time.Time{} }},
		"counts 3":             {spoil: func(v, _ *member) { v.view.total = 3 }},
		"lists 1 of 2":         {spoil: func(v, o *member) { v.show(o.user, false) }, departures: 1},
		"counts 0 and lists 1": {spoil: func(v, _ *member) { v.load(map[int]bool{0: true}) }, departures: 1},
		"is not there":         {spoil: func(v, o *member) { o.place(1, now); v.crowd.members[3].place(0, now) }},
		"lacks that user 1":    {spoil: func(_, o *member) { o.typing, o.changed = true, now.Add(1) }},
		"user 1 as typing":     {spoil: func(v, o *member) { v.showTyping(o.user, true) }},
	} {
		w, err := newCrowd(roomScenario{rooms: 2, size: 2})
		testkit.Must(t, err)
		testkit.Must(t, w.issuer.close())
		viewer, other := &w.members[0], &w.members[1]
		viewer.conn = &conn{client: &client{now: now}}
		viewer.place(0, now)
		other.place(0, now)
		viewer.load(map[int]bool{0: true, 1: true})
		viewer.view.total = 2
		c.spoil(viewer, other)
		if err := viewer.wrong(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) || w.departures != c.departures {
			t.Errorf("want %q and %d departures, got %v and %d", want, c.departures, err, w.departures)
		}
	}
}
