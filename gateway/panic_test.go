package gateway

import (
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"rollcall/cluster/topology"
	"rollcall/gateway/auth/devissuer"
	"rollcall/panics"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/wheel"
)

type brittleTimer struct {
	wheel.Timer
	fired chan struct{}
}

func (b *brittleTimer) Fire(*wheel.Timer, time.Time) {
	close(b.fired)
	panic("as told")
}

// A user who cannot be woken, a timer and a drain that panic end nothing else, and who
// waits for the drain is told.
func TestPanicOfOneThingIsItsOwn(t *testing.T) {
	public, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	issuer, err := devissuer.New(devissuer.Config{URL: "http://127.0.0.1/dev", Audience: Audience})
	if err != nil {
		t.Fatal(err)
	}
	n, err := Start(t.Context(), Config{
		Server: ServerConfig{Public: public}, Store: persistence.Config{Dir: t.TempDir(), NoSync: true, Ballast: -1},
		Base: "http://127.0.0.1", Issuer: issuer, Fatal: func(err error) { t.Error("the node ended:", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	tick := time.NewTicker(time.Hour)
	defer tick.Stop()
	if err := (&Node{panics: n.panics}).wake(t.Context(), tick, presence.UserID{}); err != nil {
		t.Errorf("the sweep ends with %v", err)
	}
	b := &brittleTimer{fired: make(chan struct{})}
	b.Target = b
	n.wheel.Schedule(&b.Timer, time.Now())
	<-b.fired
	n.stop()
	n.wg.Wait() // they read n.native
	surface := n.native
	n.native = nil
	_, err = n.Drain(t.Context(), nil)
	if n.native = surface; !errors.Is(err, errDrainPanic) {
		t.Errorf("the drain ended with %v", err)
	}
	if err := n.Close(); err != nil {
		t.Error(err)
	}
	families, err := n.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "rollcall_panics_total" && f.GetMetric()[0].GetCounter().GetValue() != 3 {
			t.Errorf("%v panics counted", f.GetMetric()[0])
		}
	}
}

// A node that has half taken over a list of members ends.
func TestPanicOverTheMembersEndsTheNode(t *testing.T) {
	ended := make(chan error, 1)
	log := slog.New(slog.DiscardHandler)
	a := newAdmission(panics.New(log, nil, func(err error) { ended <- err }), log, "n1", time.Now)
	a.start(peersView{
		connect: func([]topology.Member) {}, reached: func(string) bool { return true }, clockKnown: func(string) bool { return true },
		clockRight: func() bool { return true }, admit: func([]topology.Member) { panic("as told") },
	})
	defer a.close()
	a.changed([]topology.Member{{ID: "n1", Incarnation: 1, Protocol: 2}})
	if err := <-ended; !strings.Contains(err.Error(), "the list of members") {
		t.Errorf("ended with %v", err)
	}
}

type deaf struct{ net.Listener }

var errDeaf = errors.New("no sockets here")

func (deaf) Accept() (net.Conn, error) { return nil, errDeaf }

// A node whose listener has failed for good ends, for nobody can reach it any more.
func TestDeafNodeEnds(t *testing.T) {
	public, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	issuer, err := devissuer.New(devissuer.Config{URL: "http://127.0.0.1/dev", Audience: Audience})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	n, err := Start(t.Context(), Config{
		Server: ServerConfig{Public: deaf{public}}, Store: persistence.Config{Dir: t.TempDir(), NoSync: true, Ballast: -1},
		Base: "http://127.0.0.1", Issuer: issuer, Fatal: func(err error) { ended <- err },
	})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-ended:
		if !errors.Is(err, errDeaf) {
			t.Errorf("the node ends for %v", err)
		}
	case <-time.After(time.Minute):
		t.Error("the node goes on")
	}
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}
