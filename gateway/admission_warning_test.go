package gateway

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"rollcall/cluster/topology"
)

func TestOnlyMembersThatStayUnreachedAreWarnedOf(t *testing.T) {
	var log strings.Builder
	now := time.Now()
	a := newAdmission(nil, slog.New(slog.NewTextHandler(&log, nil)), "n1", func() time.Time { return now })
	a.list = []topology.Member{{ID: "n1"}, {ID: "slow"}, {ID: "closed"}, {ID: "refused"}}
	for second := range 60 {
		a.warn(func(id string) bool { return id == "slow" && second > 5 })
		now = now.Add(time.Second)
	}
	for id, want := range map[string]int{"n1": 0, "slow": 0, "closed": 1, "refused": 1} {
		if n := strings.Count(log.String(), "id="+id); n != want {
			t.Errorf("%d warnings of %s:\n%s", n, id, &log)
		}
	}
}
