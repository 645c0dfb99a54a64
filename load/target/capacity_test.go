package target

import (
	"strings"
	"testing"
)

// The scenario "million" needs memory for all users, but descriptors only for those with sockets.
func TestVirtualUsersNeedMemoryButNoDescriptors(t *testing.T) {
	t.Parallel()
	million := Need{
		Sockets: 10_000, Endpoints: 990_000, Pairs: 50_000_000, Hosted: 49_500_000, Users: 1_000_000,
		OwnNode: true, Loopback: true, Targets: 1, Sources: 1,
	}
	m := Machine{Files: 20_000, Available: 20 << 30, Ports: 28_000, Loopback: 250}
	if lacks := million.Check(m); len(lacks) > 0 {
		t.Errorf("20 GiB: %q", lacks)
	}
	if want := million.Memory(); want < 16<<30 || want > 18<<30 {
		t.Errorf("%s are wanted", size(want))
	}
	m.Available = 2 << 30
	lacks := strings.Join(million.Check(m), "\n")
	if !strings.Contains(lacks, "are needed, 2.0 GiB are available") || !strings.Contains(lacks, "take fewer people: --users ") {
		t.Errorf("2 GiB: %s", lacks)
	}
	there := million
	there.OwnNode = false
	if here := there.Memory(); here >= million.Memory() || here < 1<<30 {
		t.Errorf("with nodes elsewhere %s", size(here))
	}
	many := Need{Sockets: 30_000, Users: 30_000, Loopback: true, Targets: 1, Sources: 3}
	m.Available = 16 << 30
	if lacks := strings.Join(many.Check(m), "\n"); !strings.Contains(lacks, "population.virtual") {
		t.Errorf("too many sockets: %s", lacks)
	}
	stored := Need{Users: 1000, Stored: 10_000_000, OwnNode: true, Targets: 1, Sources: 1}
	if stored.Memory() < 10<<30 {
		t.Errorf("ten million just stored: %s", size(stored.Memory()))
	}
}
