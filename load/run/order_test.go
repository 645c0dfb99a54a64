package run

import (
	"testing"
	"time"

	"rollcall/load/measure"
)

func TestOrderIsCheckedWithinASession(t *testing.T) {
	for _, x := range []struct {
		versions []uint64 // received in one session, after a session that ended with version 7
		want     [3]int64 // outdated, reordered, duplicated
	}{
		{[]uint64{7, 8}, [3]int64{}},
		{[]uint64{5, 6, 7, 8}, [3]int64{1, 0, 0}},
		{[]uint64{5, 5, 4}, [3]int64{1, 1, 1}},
		{[]uint64{5, 7, 7, 6}, [3]int64{1, 1, 1}},
		{[]uint64{7, 7, 9, 8}, [3]int64{0, 1, 1}},
	} {
		c, had := client{run: &Run{recorder: measure.NewRecorder(time.Now())}}, uint64(7)
		for i, version := range x.versions {
			c.checkOrder(0, had, version, i == 0)
			had = max(had, version)
		}
		n := c.run.recorder.Total(time.Now()).Counts
		if got := [3]int64{n["outdated"], n["reordered"], n["duplicated"]}; got != x.want {
			t.Errorf("%v: outdated, reordered and duplicated are %v, want %v", x.versions, got, x.want)
		}
	}
}
