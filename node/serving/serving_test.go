package serving

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

var (
	dead     = Absent{Name: "dead"}
	outlived = Absent{Name: "outlived", Outlived: true}
	justGone = Absent{Name: "just-gone", JustGone: true}
)

func TestWhoServes(t *testing.T) {
	for name, tt := range map[string]struct {
		reach              Reach
		running, restarted bool // whether a node serves that has served until now, and one that has not
	}{
		"one machine":         {Reach{Members: 1, Stores: 1}, true, true},
		"two of three":        {Reach{Members: 2, Stores: 2, Away: []Absent{dead}}, true, true},
		"two of five":         {Reach{Members: 2, Stores: 2, Away: []Absent{dead, dead, dead}}, true, true},
		"the survivor of two": {Reach{Members: 1, Stores: 1, Away: []Absent{outlived}}, true, true},
		"the survivor of two, before its roster says so": {Reach{Members: 1, Stores: 1, Away: []Absent{justGone}}, true, false},
		"one of two whose peer port is closed":           {Reach{Members: 1, Stores: 1, Away: []Absent{{Alive: true}}}, true, false},
		"one of two that has not caught up":              {Reach{Members: 1, Stores: 1, Away: []Absent{justGone}, Behind: true}, false, false},
		"a gateway of such a one":                        {Reach{Members: 2, Stores: 1, Away: []Absent{dead}}, false, false},
		"the survivor of three":                          {Reach{Members: 1, Stores: 1, Away: []Absent{outlived, outlived}}, false, false},
		"the survivor of three, with gateways":           {Reach{Members: 3, Stores: 1, Away: []Absent{dead, dead}, Expect: 2}, false, false},
		"the survivor of three, with expect 1":           {Reach{Members: 1, Stores: 1, Away: []Absent{dead, dead}, Expect: 1}, true, true},
		"two newcomers whose source is gone":             {Reach{Members: 2, Stores: 2, Newcomers: 2, Away: []Absent{justGone}}, false, false},
		"two newcomers whose source hangs":               {Reach{Members: 3, Stores: 3, Newcomers: 2, Silent: 1}, false, false},
		"two newcomers with another source":              {Reach{Members: 4, Stores: 4, Newcomers: 2, Silent: 1, Away: []Absent{dead}}, true, true},
		"two newcomers after a handover":                 {Reach{Members: 2, Stores: 2, Newcomers: 2, Away: []Absent{outlived}}, true, true},
		"one of three whose peers are silent":            {Reach{Members: 3, Stores: 3, Silent: 2}, true, true},
		"gateways alone":                                 {Reach{Members: 2, Away: []Absent{dead}, Expect: 2}, false, false},
		"a gateway alone, with expect 1":                 {Reach{Members: 1, Expect: 1}, false, false},
		"fewer than expected":                            {Reach{Members: 3, Stores: 3, Expect: 4}, false, false},
	} {
		facts := &Facts{Reach: tt.reach, Fetched: true}
		running, restarted := Status{State: Serving}.Next(facts), Start().Next(facts)
		if running.Answers() != tt.running || restarted.Answers() != tt.restarted {
			t.Errorf("%s: a running node says %v, and a restarted one %v", name, running.Reason, restarted.Reason)
		}
	}
}

func TestOnlyANodeThatHasNotAnsweredFetchesFirst(t *testing.T) {
	returned := &Facts{Reach: Reach{Members: 2, Stores: 2}}
	for from, want := range map[State]State{Serving: Serving, CutOff: Fetching, WrongClock: Fetching, Joining: Fetching, Fetching: Fetching} {
		if got := (Status{State: from}).Next(returned).State; got != want {
			t.Errorf("state %d is followed by %d, want %d", from, got, want)
		}
	}
}

func TestEachFactHasItsState(t *testing.T) {
	cause := errors.New("the cause")
	for want, set := range map[State]func(*Facts){
		Refused:    func(f *Facts) { f.Refusal = cause },
		WrongClock: func(f *Facts) { f.Clock = cause },
		Searching:  func(f *Facts) { f.Search = cause },
		Joining:    func(f *Facts) { f.Application = cause },
		Preparing:  func(f *Facts) { f.Credentials = cause },
	} {
		f := &Facts{Reach: Reach{Members: 1, Stores: 1}, Fetched: true}
		set(f)
		if got := (Status{State: Serving}).Next(f); got.State != want || !errors.Is(got.Reason, cause) || got.Answers() != (want == Preparing) {
			t.Errorf("got %+v, want the state %d", got, want)
		}
		if f.Draining = true; (Status{State: Serving}).Next(f).Answers() != (want == Preparing) {
			t.Errorf("a drain changes whether a node answers in the state %d", want)
		}
	}
}

func TestEmptyNodesAreNotFilledWithWhatMayBeOld(t *testing.T) {
	wiped := Absent{Name: "wiped", Succeeded: true}
	for name, tt := range map[string]struct {
		reach Reach
		fills bool
	}{
		"a first node":                         {Reach{Stores: 1}, true},
		"the last one to run":                  {Reach{Stores: 1, Away: []Absent{outlived, outlived}}, true},
		"the only disk that is left":           {Reach{Stores: 1, Away: []Absent{wiped, wiped}}, true},
		"one of two that serve":                {Reach{Stores: 2, Away: []Absent{dead}}, true},
		"one that another may have outlived":   {Reach{Stores: 1, Away: []Absent{wiped, dead}}, false},
		"a gateway whose stores are lost":      {Reach{Away: []Absent{wiped, wiped}}, false},
		"a gateway that has begun the cluster": {Reach{}, true},
	} {
		if err := tt.reach.Vouches(false); (err == nil) != tt.fills {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLastSurvivorIsToldTheCommand(t *testing.T) {
	for _, search := range []error{nil, errors.New("no seed was reached")} {
		f := &Facts{Search: search, Reach: Reach{Members: 1, Stores: 1, Away: []Absent{{Name: "n2"}, {Name: "n1"}, {Name: "n2"}}}}
		if reason := fmt.Sprint(Start().Next(f).Reason); !strings.HasSuffix(reason, ": rollcall forget n1 n2") {
			t.Error(reason)
		}
	}
}
