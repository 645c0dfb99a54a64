package usage

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"strconv"
	"testing"
	"time"

	"rollcall/gateway/auth"
	"rollcall/presence"
)

var home = presence.TenantID{1}

func user(i int) presence.UserID { return presence.UserID{Tenant: home, MRI: "8:u" + strconv.Itoa(i)} }

func nobody(func(presence.UserID, int, int)) {}

func still() time.Time { return time.Unix(6000, 0) }

func meterOf(l *Ledger, i int, from string) *Meter {
	m := new(Meter)
	m.Init(l, netip.MustParseAddr(from))
	m.Identify(&auth.Identity{User: user(i), Tenant: home, App: "api://mail"})
	m.Open()
	return m
}

func TestSummaryKeepsItsBounds(t *testing.T) {
	t.Parallel()
	var s summary
	var total uint64
	truth, r := map[key]uint64{}, rand.New(rand.NewPCG(1, 2))
	for i := range 30_000 {
		k, n := userKey(user(r.IntN(10_000))), 1+r.Uint64N(9)
		if i > 15_000 && i%150 == 0 { // a heavy key that comes late, in small steps
			k = userKey(user(-1))
		}
		s.add(k, "", n)
		truth[k] += n
		total += n
		if len(s.entries) > 2*tracked {
			t.Fatalf("%d entries", len(s.entries))
		}
	}
	if s.floor == 0 || s.floor > total/tracked {
		t.Errorf("an error of %d in a total of %d", s.floor, total)
	}
	for _, kept := range []int{2 * tracked, MaxRows} {
		s.trim(kept)
		for k, n := range truth {
			if got := s.entries[k].count; got > n || got+s.floor < n {
				t.Fatalf("%s has %d, counted %d with an error of %d", k.text, n, got, s.floor)
			}
		}
		if first := s.largest(1)[0]; first != userKey(user(-1)) || len(s.entries) > kept {
			t.Errorf("%s leads %d entries", first.text, len(s.entries))
		}
	}
}

func TestOldCountsExpire(t *testing.T) {
	t.Parallel()
	now := still()
	l := NewLedger(func() time.Time { return now }, nobody)
	m := meterOf(l, 1, "192.0.2.1")
	for range 40 {
		m.Add(Deliveries, 10)
		now = now.Add(time.Minute)
		l.Collect()
	}
	m.Add(Deliveries, 1)
	m.Close()
	for minutes, want := range map[int]uint64{1: 11, 5: 51, 15: 151, 99: 151} {
		top := l.Top(Query{Minutes: minutes, By: Measures[:]})
		got := top.Tables["addresses"].Rows[0].Counts
		if got["deliveries"] != want || got["watchers"] != 0 || now.Sub(top.Since) != time.Duration(want/10)*time.Minute {
			t.Errorf("%d minutes: %v since %v, want %d deliveries", minutes, got, top.Since, want)
		}
	}
}

func TestLeadersIncludeCountsFromAllNodes(t *testing.T) {
	t.Parallel()
	a := NewLedger(still, nobody)
	b := NewLedger(still, func(visit func(presence.UserID, int, int)) {
		for i := range 4000 {
			visit(user(i), i, 0)
		}
	})
	meterOf(a, 7, "2001:db8::1").Add(Publishes, 3)
	meterOf(a, 8, "192.0.2.1").Add(Publishes, 4)
	meterOf(b, 7, "2001:db8::2").Add(Publishes, 2)
	q := Query{By: []string{"publishes", "watchers"}, Limit: 1}
	q.IDs = Merge(q, []Top{a.Top(q), b.Top(q)}).IDs()
	top := Merge(q, []Top{a.Top(q), b.Top(q)})
	for kind, want := range map[string]string{
		"users":        fmt.Sprintf("%s 5 7;%s 0 3999;", user(7), user(3999)),
		"tenants":      home.String() + " 9 3;",
		"applications": home.String() + "/api://mail 9 3;",
		"addresses":    "2001:db8::/64 5 2;",
	} {
		var got []byte
		for _, r := range top.Tables[kind].Rows {
			got = fmt.Appendf(got, "%s %d %d;", r.ID, r.Counts["publishes"], r.Counts["watchers"])
		}
		if string(got) != want {
			t.Errorf("%s: %s, want %s", kind, got, want)
		}
	}
}

// BenchmarkBatch measures the cost of counting a batch of deliveries and its acknowledgement.
func BenchmarkBatch(b *testing.B) {
	m := meterOf(NewLedger(still, nobody), 1, "192.0.2.1")
	b.ReportAllocs()
	for b.Loop() {
		m.Add(Deliveries, 1)
		m.Add(Bytes, 200)
		m.Add(Bytes, 20)
	}
}

// BenchmarkCollect is one round over 15,000 busy connections, each from its own address.
func BenchmarkCollect(b *testing.B) {
	l := NewLedger(still, nobody)
	var all []*Meter
	for i := range 15_000 {
		all = append(all, meterOf(l, i, fmt.Sprintf("10.0.%d.%d", i/256, i%256)))
	}
	for b.Loop() {
		for i, m := range all {
			m.Add(Deliveries, 1+i%9)
			m.Add(Bytes, 200+i%999)
		}
		l.Collect()
	}
}

// BenchmarkFull reports the memory of a ledger in which every summary has overflowed.
func BenchmarkFull(b *testing.B) {
	heap := func() float64 {
		var s runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&s)
		return float64(s.HeapAlloc) / (1 << 20)
	}
	now, before := still(), heap()
	l := NewLedger(func() time.Time { return now }, nobody)
	for b.Loop() {
		for range MaxMinutes + 1 {
			now = now.Add(time.Minute)
			l.Collect()
			for i := range uint64(3 * tracked) {
				k := key{home, fmt.Sprintf("%044d", i)}
				l.add(keys{k, k, k, k}, "", counts{i, i, i, i, i})
			}
		}
	}
	b.ReportMetric(heap()-before, "MiB")
	runtime.KeepAlive(l)
}
