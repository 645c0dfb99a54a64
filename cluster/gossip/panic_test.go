package gossip

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rollcall/cluster/topology"
)

// A description that causes a panic is refused. A panic while the member list is updated ends the node.
func TestPanicRefusesTheMemberOrEndsTheNode(t *testing.T) {
	ended := make(chan error, 1)
	g, err := start(Config{
		Self: testMember(1, 1), Cluster: "test", Bind: "127.0.0.1:0", Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Registerer: prometheus.NewRegistry(), Now: time.Now, Fatal: func(err error) { ended <- err },
		Changed: func([]topology.Member) { panic("as told") },
	}, tuned)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = g.Close() }()
	if _, err := (delegate{g}).admit(nil); !errors.Is(err, errPanic) {
		t.Errorf("refused with %v", err)
	}
	if err := <-ended; !strings.Contains(err.Error(), "the list of members") {
		t.Errorf("ended with %v", err)
	}
}
