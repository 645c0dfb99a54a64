package gossip

import (
	"testing"
	"time"

	"rollcall/cluster/topology"
)

func TestTwinsAreTwoProcessesOfOneNodeThatBothStayAlive(t *testing.T) {
	now := time.Now()
	r := roster{now: func() time.Time { return now }, peers: map[string]*record{}}
	original := topology.Member{ID: "n1", Incarnation: 1, Addr: "10.0.0.1:7947"}
	clone := topology.Member{ID: "n1", Incarnation: 2, Addr: "10.0.0.2:7947"}
	r.seen(original, "10.0.0.1:7946", nil)
	now = now.Add(time.Hour)
	r.seen(clone, "10.0.0.2:7946", nil)
	if got := r.twins(); len(got) != 0 {
		t.Errorf("a node that may just have moved has the twins %v", got)
	}
	now = now.Add(twinTime)
	if got := r.twins(); len(got) != 1 || got[0][0].Addr != original.Addr || got[0][1].Addr != clone.Addr {
		t.Errorf("the twins are %v", got)
	}
	if r.lost(original.Name()); len(r.twins()) != 0 {
		t.Error("a dead process is a twin")
	}
}
