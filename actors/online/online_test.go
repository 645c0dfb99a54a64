package online

import (
	"testing"
	"time"

	"rollcall/presence"
)

func session(word presence.Statement) Session {
	return DecodeCopy(presence.Element{Key: modelKey, Stamp: presence.Stamp{Version: 5, Node: 1}, Value: presence.Session{Leased: true, Statement: word}})
}

// at returns the facts at a time, with a grace of 15 s.
func at(ms int64) *Facts {
	return &Facts{Now: time.UnixMilli(ms), Node: 9, Grace: 15 * time.Second, IdleAfter: time.Minute}
}

// contested returns s after another owner has ended it.
func contested(s Session) Session {
	s, _ = Next(s, Copied{Copy: End(s, 1)}, at(1))
	return s
}

func TestDeadline(t *testing.T) {
	here, left := session(presence.Statement{Gateway: "A"}), session(presence.Statement{Gateway: "A", Until: 115_000})
	for name, c := range map[string]struct {
		session            Session
		lost, logins, want int64
	}{
		"here":                           {here, 0, 500_000, 0},
		"left":                           {left, 0, 0, 115_000},
		"its gateway is lost":            {here, 100_000, 0, 115_000},
		"left before its gateway":        {left, 110_000, 0, 115_000},
		"left after its gateway":         {left, 90_000, 0, 105_000},
		"left after a partition":         {session(presence.Statement{Gateway: "A", At: 100_000_000, Until: 115_000}), 60_000, 0, 115_000},
		"logins wait":                    {left, 0, 130_000, 130_000},
		"logins wait for too long":       {left, 0, 500_000, 175_000},
		"left, and ended by another one": {contested(left), 0, 0, 100_000},
	} {
		if got := c.session.Deadline(&Facts{Grace: 15 * time.Second, GatewayLost: c.lost, LoginsUntil: c.logins}); got != c.want {
			t.Errorf("%s: the deadline is %d, want %d", name, got, c.want)
		}
	}
}

func TestGatewayThatWasLostLaterOutlastsAGuess(t *testing.T) {
	for lost, want := range map[int64]State{0: ContestedHeldBack, 101_000: ContestedHeldBack, 110_000: Contested} {
		f := at(120_000)
		f.GatewayLost, f.Guessed = lost, 115_000
		if got, _ := Next(contested(session(presence.Statement{Gateway: "A", At: 1})), ShownOffline{}, f); got.State != want {
			t.Errorf("lost at %d: the state is %d, want %d", lost, got.State, want)
		}
	}
}

func TestLostGatewayDisprovesNoEndOfALaterCopy(t *testing.T) {
	here := session(presence.Statement{Gateway: "A", At: 1})
	left, _ := Next(here, Stated{Word: presence.Statement{Gateway: "A", At: 100_000_000, Until: 115_000}}, at(100_000))
	for judged, want := range map[Session]int64{here: 125_000, left: 115_000} {
		f := at(120_000)
		merged, effects := Next(here, Copied{Copy: End(judged, 115_000)}, f)
		f.GatewayLost, f.Guessed = 110_000, effects.Guessed
		if got := merged.Deadline(f); got != want {
			t.Errorf("after the end of %+v the deadline is %d, want %d", judged.Statement(), got, want)
		}
	}
}

func TestGuessIsRefutedOnlyWhileTheGraceLasts(t *testing.T) {
	left := presence.Statement{Gateway: "A", Until: 115_000}
	for now, want := range map[int64]State{114_000: Shown, 115_000: Contested} {
		f := at(now)
		f.Guessed = 110_000
		got, effects := Next(contested(session(left)), Stated{Word: left, Heard: 99_000}, f)
		if got.State != want || (effects.Store == StoreRefutation) != (want == Shown) {
			t.Errorf("at %d: the state is %d, with %+v", now, got.State, effects)
		}
	}
}

// A device that reconnects in its sleep is heard again, but keeps the deadline of its first departure.
func TestLaterDepartureOutlastsAnEndOnlyWhileTheGraceLasts(t *testing.T) {
	here := session(presence.Statement{Gateway: "A", At: 1})
	word := presence.Statement{Gateway: "B", Opened: 108_000, At: 108_000_000, Until: 115_000}
	left, _ := Next(here, Stated{Word: word}, at(108_000))
	for now, want := range map[int64]State{114_000: Shown, 115_000: Contested} {
		if got, _ := Next(End(here, 110_000), HandedOver{Copy: left}, at(now)); got.State != want {
			t.Errorf("at %d: the state is %d, want %d", now, got.State, want)
		}
	}
}

func TestSignOutIsNotContested(t *testing.T) {
	bye := presence.Element{Key: modelKey, Stamp: presence.Stamp{Version: 6, Node: 1}, Expires: 85_000}
	if got, _ := Next(session(presence.Statement{Gateway: "A"}), Copied{Copy: DecodeCopy(bye)}, at(1)); got.Element() != bye {
		t.Errorf("the result is %+v", got)
	}
}

func TestLateNewsCountsOnceItIsConfirmed(t *testing.T) {
	const arrived = 100_000
	word := presence.Statement{Gateway: "A", At: (arrived - 3000) * 1000}
	held, _ := Next(Session{}, Copied{Copy: session(word)}, at(arrived))
	if timely, _ := Next(Session{}, Copied{Copy: session(word)}, at(arrived-1)); held.State != HeldBack || timely.State != Shown {
		t.Fatalf("late news is in the state %d, and timely news in %d", held.State, timely.State)
	}
	if due := new(Inquirer).Due(held, at(arrived)); due.UnixMilli() != arrived || held.Element().Live(time.UnixMilli(arrived)) {
		t.Errorf("the owner asks at %v about %+v", due, held.Element())
	}
	for name, c := range map[string]struct {
		now, lost, mending int64
		reached, denied    bool
		want               State
		ask                Ask
	}{
		"its gateway holds it":                     {now: arrived, reached: true, want: Shown},
		"its gateway denies it":                    {now: arrived, reached: true, denied: true, want: Ended},
		"another gateway is expected back":         {now: arrived, mending: arrived + 1, reached: true, denied: true, want: HeldBack, ask: AskAgain},
		"its gateway may be about to return":       {now: arrived + 2999, lost: 90_000, want: HeldBack},
		"its gateway is gone, and grace is left":   {now: arrived + 3000, lost: 90_000, want: Shown},
		"its gateway is gone, and so is the grace": {now: arrived + 12_000, lost: 90_000, want: Ended},
	} {
		f := at(c.now)
		f.GatewayLost, f.MendingUntil = c.lost, c.mending
		got, effects := Next(held, Asked{Began: c.now, About: word, Reached: c.reached, Denied: c.denied}, f)
		if got.State != c.want || effects.Ask != c.ask || (effects.Store == StoreChange) != (c.want == Ended) {
			t.Errorf("%s: the state is %d, with %+v", name, got.State, effects)
		}
	}
}

// Disks and nodes of release 1.1.0 have these forms.
func TestEncoding(t *testing.T) {
	const largestNode, never = 1<<64 - 1, 1 << 46
	device := presence.Session{Leased: true}
	for _, c := range []struct {
		want    State
		node    uint64
		expires int64
		value   presence.Value
	}{
		{Shown, 1, never, device}, {HeldBack, 1, 7000, device}, {Contested, largestNode, never, device}, {ContestedHeldBack, largestNode, 7000, device},
		{Ended, largestNode, 7000, nil}, {Ended, 1, 4000, nil}, {SignedOut, 1, 7000, nil}, {SignedOut, 1, 0, nil}, {Unattached, 1, 7000, presence.Session{App: true}},
	} {
		e := presence.Element{Key: modelKey, Stamp: presence.Stamp{Version: 5000 << 16, Node: c.node}, Expires: c.expires, Value: c.value}
		if s := Decode(e); s.State != c.want || s.Element() != e {
			t.Errorf("%+v is in the state %d, want %d, and is encoded as %+v", e, s.State, c.want, s.Element())
		}
	}
}

func TestGatewayIsLostOnce(t *testing.T) {
	var g Gateway
	late := 70 + MaxSilence.Milliseconds()
	for i, step := range []struct {
		do   func()
		want int64
	}{
		{func() { g.List(false, 20) }, 20}, {func() { g.List(false, 30) }, 20},
		{func() { g.Tell(12) }, 12}, {func() { g.Tell(8) }, 12}, {func() { g.LostBy(10, 0) }, 10}, {func() { g.Tell(22) }, 10},
		{func() { g.LostBy(25, 0) }, 25}, {func() { g.LostBy(15, 0) }, 25},
		{func() { g.Hear(24, 39) }, 25}, {func() { g.Hear(40, 45) }, 40},
		{func() { g.LostBy(35, 0) }, 40}, {func() { g.List(true, 70) }, 0}, {func() { g.LostBy(80, 0) }, 0},
		{func() { g.List(true, late-1) }, 0}, {func() { g.List(true, late) }, late}, {func() { g.Hear(1, late+1) }, 0},
	} {
		if step.do(); g.Lost != step.want {
			t.Errorf("after step %d the gateway was lost at %d, want %d", i, g.Lost, step.want)
		}
	}
}

func TestARefutedSessionIsStoredAsShown(t *testing.T) {
	word := presence.Statement{Gateway: "A", Opened: 1, At: 100_000_000}
	s, f := contested(session(word)), at(101_000)
	f.Guessed = 100_000
	next, _ := Next(s, Stated{Word: word, Heard: 101_000, Known: s.Stamp()}, f)
	if next.State != Shown || Decode(next.Element()) != next {
		t.Errorf("%+v is read as %+v", next, Decode(next.Element()))
	}
}

// Holding it back would take away what watchers see of the phone, and show the user as offline during the inquiry.
func TestLateReturnFromTheBackgroundCountsAtOnce(t *testing.T) {
	const arrived = 100_000
	late := session(presence.Statement{Gateway: "A", At: (arrived - 10_000) * 1000})
	for expires, want := range map[int64]State{arrived + 1: Shown, arrived: HeldBack} {
		pocket := Decode(presence.Element{Key: modelKey, Stamp: presence.Stamp{Version: 4, Node: 1}, Expires: expires, Value: presence.Session{}})
		for name, step := range map[string]struct {
			session Session
			event   Event
		}{
			"a copy":    {pocket, Copied{Copy: late}},
			"a publish": {late, Published{Word: late.Statement(), Replaced: pocket}},
		} {
			got, effects := Next(step.session, step.event, at(arrived))
			if got.State != want || want == Shown && (effects.Ask != AskUnlessConfirmed || effects.Confirmed) {
				t.Errorf("%s, and the background ends at %d: the state is %d, with %+v", name, expires, got.State, effects)
			}
		}
	}
}
