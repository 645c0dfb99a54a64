package clock

import (
	"testing"
	"time"
)

func (m *machine) wantLead(t *testing.T, when string, want time.Duration) {
	t.Helper()
	if got := m.Latest(m.Now()).Round(0).Sub(m.truth()); abs(got-want) > time.Millisecond {
		t.Errorf("%s: Latest is %v ahead of the right time, want %v", when, got, want)
	}
}

func TestLatestFollowsTheClockAhead(t *testing.T) {
	m := newMachine()
	m.hears(-3*time.Second, 0)
	m.wantLead(t, "among slower clocks", 0)
	m.hears(-3*time.Second, 0, 2*time.Second, time.Hour)
	m.wantLead(t, "beside a faster and a wrong clock", 2*time.Second)
	m.Forget(func(string) bool { return false })
	m.passed += 100 * time.Second
	m.wantLead(t, "100 s after that clock has gone", 1500*time.Millisecond)
	m.passed += time.Hour
	m.wantLead(t, "an hour later", 0)
}

func TestLatestIgnoresOneWrongReading(t *testing.T) {
	m := newMachine()
	for _, ahead := range []time.Duration{0, 3 * time.Second, 0} {
		m.hears(ahead)
		m.passed += time.Second
	}
	m.wantLead(t, "after one reading", 0)
	m.hears(time.Second)
	m.hears(time.Second)
	m.wantLead(t, "after two readings", time.Second)
}

// When a slow clock is corrected, the other clocks' earlier lead is not added on top.
func TestLatestDoesNotOvershootAfterTheClockIsCorrected(t *testing.T) {
	m := newMachine()
	m.ahead = -3 * time.Second
	m.Now()
	m.hears(0, 0)
	m.wantLead(t, "with a slow clock", 0)
	m.ahead = 0
	m.wantLead(t, "with the clock set right", 0)
}

func TestLatestFollowsAnotherNodesLead(t *testing.T) {
	m := newMachine()
	m.Reach(m.truth().Add(time.Minute))
	m.wantLead(t, "after an impossible lead", 0)
	m.Reach(m.truth().Add(2 * time.Second))
	m.Reach(m.truth().Add(time.Second))
	m.wantLead(t, "after two leads", 2*time.Second)
	for range 1000 { // two nodes tell each other their leads
		m.passed += 100 * time.Millisecond
		m.Reach(m.Now().Add(m.Lead()))
	}
	m.wantLead(t, "100 s later", 1500*time.Millisecond)
}
