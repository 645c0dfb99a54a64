package health

import (
	"testing"

	"rollcall/internal/base/peerversion"
)

func TestEarlierReleaseDoesNotOverruleAnAbsence(t *testing.T) {
	for protocol, want := range map[uint32]Level{peerversion.ConfirmedDrains - 1: Degraded, peerversion.ConfirmedDrains: Well} {
		v := healthy(4)
		v.lose(3, Left)
		v.Nodes = v.Nodes[:3]
		v.Nodes[0].Protocol, v.Nodes[1].Protocol, v.Nodes[1].Figures.Absent = peerversion.ConfirmedDrains, protocol, nil
		if r := Judge(*v); r.Verdict != want {
			t.Errorf("with a witness of protocol %d: %s, %v", protocol, r.Verdict, r.Reasons)
		}
	}
}

func TestClusterIsCaughtUpOnlyIfEveryStoreIs(t *testing.T) {
	for name, change := range map[string]func(*Node){
		"":              func(*Node) {},
		"silent":        func(n *Node) { n.Figures = nil },
		"another table": func(n *Node) { n.Figures.Table = "u" },
		"lacks users":   func(n *Node) { n.Figures.Unsettled = 1 },
		"lacks rows":    func(n *Node) { n.Figures.Rows.Behind = "id-n1" },
		"unsaved rows":  func(n *Node) { n.Figures.Rows.Unsaved = true },
		"full disk":     func(n *Node) { n.Figures.Disk.Full = true },
	} {
		v := healthy(4)
		v.lose(3, Dead)
		change(&v.Nodes[1])
		if r := Judge(*v); r.CaughtUp() != (name == "") {
			t.Errorf("%q: caught up is %t", name, r.CaughtUp())
		}
	}
}
