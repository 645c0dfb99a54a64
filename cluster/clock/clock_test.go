package clock

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"
	"unsafe"
)

// machine is a fake computer whose wall clock can be set independently of its monotonic clock.
type machine struct {
	*Clock
	passed time.Duration
	ahead  time.Duration
	log    bytes.Buffer
}

func newMachine() *machine {
	m := &machine{}
	m.Clock = New(m.read, slog.New(slog.NewTextHandler(&m.log, nil)))
	return m
}

// truth returns the correct time.
func (m *machine) truth() time.Time { return time.Unix(1_700_000_000, 0).Add(m.passed) }

// read builds a Time whose wall and monotonic readings differ. It uses package time's internal layout: the seconds
// since 1885 above 30 bits of nanoseconds, followed by the monotonic reading.
func (m *machine) read() time.Time {
	wall := m.truth().Add(m.ahead)
	var t time.Time
	p := (*struct {
		wall uint64
		ext  int64
		_    *time.Location
	})(unsafe.Pointer(&t))
	since := wall.Sub(time.Date(1885, 1, 1, 0, 0, 0, 0, time.UTC))
	p.wall = 1<<63 | uint64(since/time.Second)<<30 | uint64(since%time.Second)
	p.ext = int64(time.Hour + m.passed)
	return t
}

// hears gives the machine one reading from each of several other nodes, whose clocks are ahead by the given amounts.
func (m *machine) hears(ahead ...time.Duration) {
	for i, d := range ahead {
		m.Heard(string(rune('a'+i)), m.truth().Add(d).UnixMilli(), 0)
	}
}

// wants checks how far Now is ahead of the correct time, and that it still measures durations correctly.
func (m *machine) wants(t *testing.T, ahead time.Duration) {
	t.Helper()
	before := m.Now()
	if got := before.Round(0).Sub(m.truth()); got != ahead {
		t.Errorf("the time is %v ahead, want %v", got, ahead)
	}
	m.passed += time.Millisecond
	if d := m.Now().Sub(before); d != time.Millisecond {
		t.Errorf("a millisecond took %v", d)
	}
}

func TestFakeMachineMovesOnlyTheWallClock(t *testing.T) {
	m := newMachine()
	before := m.read()
	m.ahead, m.passed = time.Hour, time.Second
	after := m.read()
	if d := after.Sub(before); d != time.Second {
		t.Errorf("the monotonic reading moved by %v", d)
	}
	if d := after.Round(0).Sub(m.truth()); d != time.Hour {
		t.Errorf("the wall clock is %v ahead", d)
	}
}

func TestJumpIsFollowedOnlyIfTheOthersAgree(t *testing.T) {
	m := newMachine()
	m.ahead = time.Hour
	m.wants(t, time.Hour) // with no other node, every jump is followed
	m.ahead = 0
	m.wants(t, 0)
	m.hears(0, 0)
	m.ahead = time.Hour
	m.wants(t, 0)
	if m.Offset() != time.Hour || !strings.Contains(m.log.String(), "NTP") {
		t.Errorf("offset %v: %s", m.Offset(), m.log.String())
	}
	for range 100 {
		m.passed += time.Second
		m.hears(0, 0)
		m.wants(t, 0)
	}
	m.ahead = 0
	m.wants(t, 0)
	if m.Offset() != 0 {
		t.Errorf("right again, and an offset of %v", m.Offset())
	}
	m.ahead = -time.Hour
	m.wants(t, 0)
	m.hears(4*time.Second, -4*time.Second) // the largest skew that is tolerated
	m.wants(t, 0)
	m.hears(10*time.Second, 10*time.Second)
	m.passed += judgeEvery
	m.wants(t, 0)
	m.hears(-time.Hour, -time.Hour) // the other clocks were set back too
	m.passed += judgeEvery
	m.wants(t, -time.Hour)
}

func TestFastClockIsHeldBack(t *testing.T) {
	m := newMachine()
	for range 200 { // 5 % too fast
		m.hears(0, 0)
		m.passed += time.Second
		m.ahead += 50 * time.Millisecond
		if d := m.Now().Round(0).Sub(m.truth()); d > near+100*time.Millisecond || d < 0 {
			t.Fatalf("%v ahead", d)
		}
	}
}

func TestOffComparesWithTheMajorityOfClocks(t *testing.T) {
	const most = 5 * time.Second
	for _, c := range []struct {
		mine    time.Duration
		others  []time.Duration
		serves  bool
		want    time.Duration
		meaning string
	}{
		{0, nil, false, 0, "alone"},
		{time.Hour, []time.Duration{0}, false, time.Hour, "new to one other"},
		{time.Hour, []time.Duration{0}, true, 0, "one against one"},
		{time.Hour, []time.Duration{0, 0}, true, time.Hour, "one against two"},
		{-time.Hour, []time.Duration{0, 0}, true, -time.Hour, "behind"},
		{0, []time.Duration{time.Hour, -time.Hour}, true, 0, "nobody agrees"},
		{0, []time.Duration{time.Hour, 0}, false, 0, "a wrong one among the others"},
		{4 * time.Second, []time.Duration{0, 0}, true, 0, "a little"},
	} {
		m := newMachine()
		m.ahead = c.mine
		m.Now()
		m.hears(c.others...)
		if got := m.Off(most, c.serves, func(string) bool { return true }); got != c.want {
			t.Errorf("%s: %v off, want %v", c.meaning, got, c.want)
		}
	}
}

func TestInvalidAndStaleReadingsAreDropped(t *testing.T) {
	m := newMachine()
	for _, unix := range []int64{0, -1, maxUnix, 1 << 62, -1 << 63} {
		m.Heard("x", unix, 0)
	}
	for _, offset := range []int64{maxOffset, -maxOffset, 1<<63 - 1, -1 << 63} {
		m.Heard("x", m.truth().UnixMilli(), offset)
	}
	if m.Knows("x") {
		t.Error("garbage was kept")
	}
	for i := range 2 * maxPeers {
		m.Heard(string(rune(i)), m.truth().UnixMilli(), 0)
	}
	if len(m.peers) > maxPeers {
		t.Errorf("%d clocks are kept", len(m.peers))
	}
	m.Forget(func(id string) bool { return id == "a" })
	if !m.Knows("a") || len(m.peers) != 1 {
		t.Errorf("%d are left", len(m.peers))
	}
	m.passed += rememberTime + time.Second
	m.Now()
	if m.Knows("a") {
		t.Error("it was not heard of for too long")
	}
}
