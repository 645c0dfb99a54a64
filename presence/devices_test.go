package presence

import (
	"slices"
	"testing"
	"time"
)

func TestDevicesOfOneKindAreSummarized(t *testing.T) {
	now := time.UnixMilli(1_800_000_000_000)
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }
	type held struct {
		Session
		connected bool
	}
	tab := func(a Availability, idle time.Duration, connected bool) held {
		return held{Session{Device: Web, Availability: a, LastActive: ago(idle)}, connected}
	}
	for name, tt := range map[string]struct {
		sessions []held
		want     []DeviceUse
	}{
		"an idle one has faded": {[]held{tab(Available, 6*time.Minute, true)}, []DeviceUse{{Web, true, AvailableIdle, ago(6 * time.Minute)}}},
		"the highest rank and the latest use": {
			[]held{tab(Busy, time.Hour, true), tab(Available, time.Second, true)}, []DeviceUse{{Web, true, Busy, ago(time.Second)}},
		},
		"a closed one does not make an open one look used": {
			[]held{tab(Available, time.Second, false), tab(Available, time.Hour, true)}, []DeviceUse{{Web, true, Away, ago(time.Hour)}},
		},
		"assumed activity is no use": {
			[]held{{Session{Device: Web, Availability: Available, LastActive: ago(0), Known: ago(time.Hour)}, true}},
			[]DeviceUse{{Web, true, Available, ago(time.Hour)}},
		},
		"kinds stay apart": {
			[]held{{Session{Device: Mobile, Availability: Away, LastActive: ago(0)}, false}, tab(Busy, time.Minute, true)},
			[]DeviceUse{{Web, true, Busy, ago(time.Minute)}, {Mobile, false, Away, ago(0)}},
		},
	} {
		for range 2 {
			slices.Reverse(tt.sessions)
			got := new(Record).Devices(now, Rules{}, func(yield func(Session, bool) bool) {
				for _, s := range tt.sessions {
					yield(s.Session, s.connected)
				}
			})
			if !slices.Equal(got.Kinds, tt.want) {
				t.Errorf("%s: got %+v, want %+v", name, got.Kinds, tt.want)
			}
		}
	}
}
