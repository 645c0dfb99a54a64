package presence

import (
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"time"
)

func benchRecord(sessions int, more ...Mutation) *Record {
	var r Record
	ms := more
	for i := range sessions {
		ms = append(ms, Mutation{Op: Put, Key: SessionKey(fmt.Sprintf("%s%02d", guid[:34], i)), Expires: at(hour),
			Value: Session{Availability: Available, Activity: ActAvailable, Device: Desktop, Leased: true}})
	}
	if _, err := r.Apply(ms, stamped(0), t0); err != nil {
		panic(err)
	}
	return &r
}

// usualUser has three devices, twenty meetings, a note and a work location.
func usualUser() *Record {
	var meetings Calendar
	for i := range 20 {
		start := at(time.Duration(i) * hour)
		meetings.Entries = append(meetings.Entries, Entry{Kind: Meeting, Start: start, End: start + 1_800_000})
	}
	return benchRecord(3, Mutation{Op: Put, Key: CalendarKey, Value: meetings},
		Mutation{Op: Put, Key: NoteKey, Value: Note{Content: "x"}},
		Mutation{Op: Put, Key: LocationKey(Scheduled), Value: Location{Type: LocationOffice}})
}

func BenchmarkAggregate(b *testing.B) {
	for name, r := range map[string]*Record{
		"one session": benchRecord(1), "usual": usualUser(), "20 sessions": benchRecord(20), "every limit": fullUser(),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				Aggregate(r, t0, DefaultRules)
			}
		})
	}
}

// BenchmarkEveryLimit reports the cost of a user at every limit, relative to a typical user. Both are measured
// alternately and the fastest runs are compared, so the ratio holds on a busy machine too.
// BenchmarkCalendars measures a user with one device and several calendars, each with 60 meetings in two weeks.
func BenchmarkCalendars(b *testing.B) {
	for _, n := range []int{1, 2, MaxCalendars} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			r, now := userWithCalendars(n)
			b.ReportAllocs()
			for b.Loop() {
				Aggregate(&r, now, DefaultRules)
			}
		})
	}
}

func BenchmarkEveryLimit(b *testing.B) {
	took := func(r *Record) time.Duration {
		began := time.Now()
		for range 20 {
			Aggregate(r, t0, DefaultRules)
		}
		return time.Since(began)
	}
	usual, full := usualUser(), fullUser()
	least, most := took(usual), took(full)
	for b.Loop() {
		least, most = min(least, took(usual)), min(most, took(full))
	}
	b.ReportMetric(float64(most)/float64(least), "times-usual")
}

// fullUser has the maximum of every kind of element. They all show the same state, so the search for the next change is
// as long as possible.
func fullUser() *Record {
	var r Record
	add := func(k Key, n int, v Value) {
		stamp := Stamp{Version(at(-time.Duration(n)*time.Second)) << counterBits, 1}
		r.Merge(Element{Key: k, Stamp: stamp, Expires: at(hour + time.Duration(n*n%97)*time.Minute), Value: v})
	}
	for i := range 20 {
		add(SessionKey(fmt.Sprintf("%s%02d", guid[:34], i)), i, Session{
			Availability: Available, Activity: ActAvailable, Device: Desktop, Leased: true, LastActive: at(0),
		})
	}
	for i := range MaxKept {
		add(AppSessionKey(fmt.Sprint(guid, i)), i, Session{
			Availability: Available, Activity: ActAvailable, Device: App, App: true, LastActive: at(-time.Duration(i) * time.Second),
		})
		add(CallKey(fmt.Sprint(guid, i)), i, Call{Parties: 2})
	}
	for i := range MaxEnded {
		add(SessionKey(fmt.Sprintf("%s%03d", guid[:33], i)), i, nil)
		add(CallKey(fmt.Sprintf("%s%03d", guid[:33], i)), i, nil)
	}
	var c Calendar
	for i := range MaxEntries {
		start := at(time.Duration(i) * 30 * time.Minute)
		c.Entries = append(c.Entries, Entry{Kind: []EntryKind{Meeting, Focus, OutOfOffice}[i%3], Start: start, End: start + 1_800_000, Message: "away"})
	}
	add(CalendarKey, 0, c)
	add(NoteKey, 0, Note{Content: "x"})
	for _, l := range []Layer{Manual, Automatic, Scheduled} {
		add(LocationKey(l), 0, Location{Type: LocationOffice})
	}
	return &r
}

func BenchmarkDecide(b *testing.B) {
	pa, pb := DefaultPolicy(tenantA), DefaultPolicy(tenantB)
	pa.Federation, pb.Federation = AllowList, AllowList
	pa.List, pb.List = []TenantID{tenantB}, []TenantID{tenantA}
	for i := range MaxFederation - 1 {
		pa.List = append(pa.List, TenantID{2: byte(i), 3: byte(i >> 8), 15: 7})
		pb.List = append(pb.List, TenantID{2: byte(i), 3: byte(i >> 8), 15: 9})
	}
	ta, tb := Compile(&pa), Compile(&pb)
	for name, viewer := range map[string]UserID{"colleague": adam, "other tenant, lists of 1000": bob} {
		vt := ta
		if viewer == bob {
			vt = tb
		}
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if Decide(viewer, alice, vt, ta, false) != Full {
					b.Fatal("not allowed")
				}
			}
		})
	}
}

func BenchmarkMerge(b *testing.B) {
	r := benchRecord(5)
	e, _ := r.Get(SessionKey(guid[:34] + "03"))
	b.Run("newer", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			e.Stamp.Version++
			if !r.Merge(e) {
				b.Fatal("not taken")
			}
		}
	})
	b.Run("older", func(b *testing.B) {
		b.ReportAllocs()
		old := e
		old.Stamp.Version = 0
		for b.Loop() {
			if r.Merge(old) {
				b.Fatal("taken")
			}
		}
	})
}

func BenchmarkApplyTouch(b *testing.B) {
	r := benchRecord(3)
	ms := []Mutation{{Op: Touch, Key: SessionKey(guid[:34] + "01")}}
	now := t0
	b.ReportAllocs()
	for b.Loop() {
		now = now.Add(time.Millisecond)
		if now.UnixMilli() >= at(hour) {
			now = t0
		}
		if _, err := r.Apply(ms, stamped(hour), now); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkShard(b *testing.B) {
	for b.Loop() {
		alice.Shard()
	}
}

// BenchmarkRecordMemory measures heap bytes per record that holds one session.
func BenchmarkRecordMemory(b *testing.B) {
	const n = 20_000
	for b.Loop() {
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		records := make([]Record, n)
		for i := range records {
			records[i] = *benchRecord(1)
		}
		runtime.GC()
		runtime.ReadMemStats(&after)
		b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/n, "B/record")
		runtime.KeepAlive(records)
	}
}

func TestHotPathsDoNotAllocate(t *testing.T) {
	r := benchRecord(3)
	p := DefaultPolicy(tenantA)
	trust := Compile(&p)
	e := r.Elements()[1]
	for name, f := range map[string]func(){
		"Aggregate": func() { Aggregate(r, t0, DefaultRules) },
		"Decide":    func() { Decide(adam, alice, trust, trust, true) },
		"Merge":     func() { e.Stamp.Version++; r.Merge(e) },
		"Shard":     func() { alice.Shard() },
	} {
		if got := testing.AllocsPerRun(100, f); got != 0 {
			t.Errorf("%s allocates %v times", name, got)
		}
	}
}

// BenchmarkReturnFromLeave follows weeks of leave from Monday to Friday, which have one return.
func BenchmarkReturnFromLeave(b *testing.B) {
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		b.Fatal(err)
	}
	monday := DateOf(t0.In(zone)) + Date(time.Monday+7-t0.In(zone).Weekday())
	for _, weeks := range []Date{1, MaxLeave} {
		var leave []Mutation
		for week := range weeks {
			first := monday + 7*week
			e := Entry{Kind: OutOfOffice, FirstDay: first, LastDay: first + 4, Start: first.Start(zone).UnixMilli(), End: (first + 5).Start(zone).UnixMilli()}
			leave = append(leave, Mutation{Op: Put, Key: LeaveKey(first.String()), Value: KeyedCalendar{Calendar: Calendar{[]Entry{e}}}, Expires: e.End})
		}
		r, now := benchRecord(1, leave...), monday.Start(zone)
		r.Zone = zone
		b.Run(fmt.Sprint(int(weeks), " weeks"), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				r.MovedLeave(now)
				if s, _ := Aggregate(r, now, DefaultRules); s.BackOn != monday+7*weeks {
					b.Fatalf("back on %v", s.BackOn)
				}
			}
		})
	}
}
