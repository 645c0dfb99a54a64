package roster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rollcall/test/testkit"
)

// Nodes start in random groups, take writes, and meet in random order.
func TestNodesThatStartTogetherFormOneCluster(t *testing.T) {
	for name, options := range map[string][]func(*node){
		"new": nil, "upgraded": {old}, "upgraded without a roster": {old, func(n *node) { n.noRoster = true }},
	} {
		for seed := range uint64(12) {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				inWorld(t, func(w *world) {
					dice := rand.New(rand.NewPCG(seed, 0))
					nodes := each(w.add(2+dice.IntN(5), options...), func(n *node) { n.dnsSeeds = true })
					if nodes[0].old {
						nodes[0].rows["data"] = true
						each(each(w.start(nodes...), stopped), upgraded)
					}
					for range 200 {
						switch n := nodes[dice.IntN(len(nodes))]; {
						case !n.up:
							n.place = dice.IntN(3)
							n.open()
						case dice.IntN(20) == 0:
							n.place = dice.IntN(3)
						case n.takesPart:
							n.rows["data"] = true
							fallthrough
						default:
							n.turn()
						}
					}
					each(nodes, in(0))
					w.run(10 * time.Second)
					w.one("data", nodes...)
				})
			})
		}
	}
}

func TestNewNodesDoNotVouchForEachOther(t *testing.T) {
	inWorld(t, func(w *world) {
		members := w.cluster("data")
		added := w.start(w.add(2, func(n *node) { n.closed = true })...)
		w.one("data", members...)
		w.out("Open the peer port", added...)
		w.reports(members[0], "host3 has not joined", true)
		if roles := added[0].Self().Roles; roles != 0 {
			t.Errorf("a node that is not filled announces the roles %d", roles)
		}

		each(added, in(1))
		w.run(time.Minute)
		w.out("are gone", added...)

		members[0].closed = true
		each(added, in(0))
		w.run(time.Second)
		w.out("Open the peer port", added...)

		each(w.nodes, func(n *node) { n.closed = false })
		w.run(time.Second)
		w.one("data", w.nodes...)
		w.reports(members[0], "failing", false)
	})
}

func TestNewClusterStopsServingWhenItFindsTheRealOne(t *testing.T) {
	inWorld(t, func(w *world) {
		members := w.cluster("data")
		added := each(w.cluster("early", func(n *node) { n.closed, n.dnsSeeds = true, true }), in(0))
		w.run(time.Second)
		w.one("data", members...)
		if added[0].Obstacle() == nil {
			t.Error("a new node still serves without the cluster's data")
		}
		each(added, func(n *node) { n.closed = false })
		w.run(2 * time.Second)
		w.one("data early", w.nodes...)
	})
}

func TestNodeWithOtherUserIDsIsRefused(t *testing.T) {
	inWorld(t, func(w *world) {
		members := w.cluster("data")
		n := w.start(w.add(1, func(n *node) { n.claim = "email" })...)[0]
		w.out("--accept-user-ids ids-", n)
		w.reports(members[0], "host3", true)
		w.one("data", members...)
		if n.claim = ""; n.HasData() {
			t.Error("a refused node was filled")
		}
		w.start(n)
		w.one("data", w.nodes...)
		w.reports(members[0], "failing", false)
	})
}

func TestRefusedNodeAppliesToEachMemberInTurn(t *testing.T) {
	inWorld(t, func(w *world) {
		members := w.start(w.add(6)...)
		members[0].rows["data"] = true
		w.run(time.Second)
		w.start(w.add(1, func(n *node) { n.claim = "email" })...)
		w.run(time.Duration(len(members)) * refusalPause)
		for _, m := range members {
			w.reports(m, "--accept-user-ids", true)
		}
	})
}

func TestClustersStayApart(t *testing.T) {
	kinds := map[string]func(w *world, row string) []*node{
		"new":      func(w *world, row string) []*node { return w.cluster(row) },
		"upgraded": func(w *world, row string) []*node { return w.start(each(w.cluster(row, old), upgraded)...) },
		"upgraded without a member": func(w *world, row string) []*node {
			return w.start(each(each(w.cluster(row, old), stopped)[:2], upgraded)...)
		},
		"with dns seeds": func(w *world, row string) []*node {
			defer w.run(trialTime)
			return w.cluster(row, func(n *node) { n.dnsSeeds = true })
		},
		"restarted": func(w *world, row string) []*node {
			return w.start(w.cluster(row, func(n *node) { n.dnsSeeds = true })...)
		},
	}
	for first, a := range kinds {
		for second, b := range kinds {
			t.Run(first+"/"+second, func(t *testing.T) {
				inWorld(t, func(w *world) {
					production, staging := a(w, "production"), b(w, "staging")
					w.out("", w.start(each(staging[:1], in(0))...)...)
					each(staging, in(0))
					w.run(10 * time.Second)
					w.one("production", production...)
					w.one("staging", staging...)
					w.reports(production[0], "another cluster", true)
					w.reports(staging[0], "another cluster", true)
					final := production[0].Identity().Final && staging[0].Identity().Final
					if err := production[0].Refuse(staging[0].Self(), ""); (err != nil) != final {
						t.Errorf("both identities are final: %t; gossip is told %v", final, err)
					}
					w.out("more than one cluster", w.start(w.add(1)...)...)

					each(w.nodes[3:], stopped)
					w.run(visitTime + time.Second)
					w.reports(production[0], "failing", false)
				})
			})
		}
	}
}

func TestOnlyAMembersSuccessorMayHaveServedAlone(t *testing.T) {
	inWorld(t, func(w *world) {
		members := w.cluster("data")
		members[0].wipe()
		for i, n := range []*node{members[0], w.add(1)[0]} {
			n.seedless, n.place = true, 1
			w.start(n)[0].rows[fmt.Sprint("early", i)] = true
			n.place = 0
			w.run(5 * time.Second)
		}
		w.one("data early0", members...)
		w.one("early1", w.nodes[3])
	})
}

const upgradeAdvice = "through release 1.1.0, node by node, or with a full stop"

func TestNodesStandBackBesideAnOldClusterUntilItsFullStop(t *testing.T) {
	inWorld(t, func(w *world) {
		members := w.cluster("data", old)
		tried := w.start(slices.Concat(each(members[:1], upgraded), w.add(2))...)
		w.start(members[1]) // the order of later restarts does not matter
		w.start(members[2])
		w.run(time.Minute)
		w.out(upgradeAdvice, tried...)
		for _, n := range tried {
			if !n.Self().Leaving || n != members[0] && n.Identity().ID != 0 {
				t.Errorf("%s announces %+v with the identity %+v", n.self.ID, n.Self(), n.Identity())
			}
		}

		w.start(each(each(members[1:], stopped), upgraded)...)
		w.one("data", w.nodes...)
		if tried[0].Self().Leaving || !members[0].Identity().Final {
			t.Errorf("after the upgrade it announces %+v with the identity %+v", tried[0].Self(), members[0].Identity())
		}
	})
}

func TestEmptyNodesFoundNothingWhenAnOldClusterGoes(t *testing.T) {
	inWorld(t, func(w *world) {
		members := w.cluster("data", old)
		empty := w.start(w.add(2)...)
		each(members, stopped)
		w.run(time.Minute)
		w.out("none has filled it", empty...)
	})
}

func TestNodeThatStartedOutOfReachStandsBackWhenItMeetsTheOldCluster(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.cluster("data", old)[0]
		n.old, n.place = false, 1
		w.one("data", w.start(n)...)
		n.place = 0
		w.run(time.Second)
		if err := n.Obstacle(); !IsRefusal(err) || !strings.Contains(fmt.Sprint(err), upgradeAdvice) {
			t.Errorf("it says %v", err)
		}
	})
}

func TestOldNodeDoesNotStopAnUpgradedCluster(t *testing.T) {
	inWorld(t, func(w *world) {
		nodes := each(w.cluster("data", old), stopped)
		members := w.start(each(nodes[:2], upgraded)...)
		w.start(nodes[2])
		w.one("data", members...)
		for _, n := range members {
			w.start(n)
			w.run(settleTime)
			w.one("data", members...)
			w.reports(n, "host2 runs release 1.0.0 or earlier", true)
		}
	})
}

func TestOldDiskReturnsAfterAllMachinesWereReplaced(t *testing.T) {
	inWorld(t, func(w *world) {
		first := each(each(w.cluster("data", old), stopped), upgraded)
		first[0].rows["rare"] = true
		w.start(first[1:]...)
		second := w.start(w.add(3)...)
		for _, n := range second {
			n.roster = append(n.roster, first[0].self.ID) // members learn the absent ones from each other
		}
		each(first, stopped)
		w.one("data rare", append(second, w.start(first[0])...)...)
	})
}

func TestDamagedFileIsReplaced(t *testing.T) {
	inWorld(t, func(w *world) {
		members := w.cluster("data")
		testkit.Must(t, os.WriteFile(filepath.Join(members[1].dir, "cluster"), []byte("{"), 0o600))
		w.start(members[1])
		w.one("data", members...)
	})
}

func TestDirectoryFromBeforeARestoreIsRefused(t *testing.T) {
	for _, release := range []func(*node){old, upgraded} {
		for _, replace := range []bool{false, true} {
			for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}} {
				inWorld(t, func(w *world) {
					nodes := each(each(w.cluster("mistake", release), stopped), upgraded)
					nodes[0].restore(replace)
					nodes[1].wipe()
					nodes[2].seedless = true
					for _, i := range order {
						w.start(nodes[i])
					}
					w.one("backup", nodes[:2]...)
					w.out("--reset-data", nodes[2])
					w.reports(nodes[1], "from before the restore", true)

					w.start(each(nodes[2:], old)...)
					w.one("backup", nodes[:2]...)
				})
			}
		}
	}
}

func TestTwoOldDirectoriesDoNotServeBesideTheRestoredOne(t *testing.T) {
	inWorld(t, func(w *world) {
		nodes := each(w.cluster("mistake"), stopped)
		nodes[0].restore(true)
		w.out("from before", w.start(nodes...)...)
		w.start(each(nodes[1:], (*node).wipe)...)
		w.one("backup", nodes...)
	})
}

func TestOldDirectoriesThatStartFirstStopServing(t *testing.T) {
	inWorld(t, func(w *world) {
		retired := each(w.cluster("mistake"), stopped)
		retired[0].restore(true)
		restored := w.start(retired[0], w.add(1)[0])
		retired = w.start(each(retired[1:], in(1))...)
		w.one("mistake", retired...)

		each(retired, in(0))
		w.run(time.Second)
		w.one("backup", restored...)
		for _, n := range retired {
			if err := n.Obstacle(); !IsRefusal(err) || !strings.Contains(fmt.Sprint(err), "from before") {
				t.Errorf("%s still serves, and says %v", n.self.ID, err)
			}
		}
	})
}

func TestRestoreByMistakeDoesNotStopAMajorityWithAMemberThatRanThroughIt(t *testing.T) {
	inWorld(t, func(w *world) {
		nodes := w.cluster("data")
		nodes[0].restore(true)
		nodes[0].seedless, nodes[1].up = true, false
		w.start(nodes[0])
		w.one("data", w.start(nodes[1])[0], nodes[2])
	})
}

func TestEveryMachineMayBeRestored(t *testing.T) {
	inWorld(t, func(w *world) {
		nodes := each(w.cluster("mistake"), stopped)
		for _, n := range nodes {
			n.restore(true)
			w.start(n)
		}
		w.one("backup", nodes...)
	})
}

func TestRestoredDirectoryBringsLostDataIntoARunningCluster(t *testing.T) {
	inWorld(t, func(w *world) {
		members, n := w.cluster("data"), w.add(1)[0]
		n.restore(false)
		w.start(members[0])
		w.start(n)
		w.one("backup data", w.nodes...)

		n.restore(true) // this is going back in time, with nodes left running
		w.out("from before the restore", w.start(n)...)
		w.one("backup data", members...)
	})
}

func TestSingleNodeRestartsBesideNodesThatCannotJoin(t *testing.T) {
	inWorld(t, func(w *world) {
		n := w.start(w.add(1)...)[0]
		n.rows["data"] = true
		w.start(w.add(1, func(n *node) { n.claim = "email" })[0], w.add(1, func(n *node) { n.closed = true })[0])
		w.one("data", w.start(n)...)
		if got := n.Applicants(); !slices.Equal(got, []string{"host2"}) {
			t.Errorf("the applicants are %q", got)
		}
	})
}

func TestEmptyNodesWaitForTheLastDisk(t *testing.T) {
	inWorld(t, func(w *world) {
		nodes := each(w.cluster("data"), stopped)
		wiped := w.start(each(each(nodes[:2], (*node).wipe), seeking(nodes...))...)
		w.run(trialTime + time.Second)
		w.out("may have the cluster's data: host2.", w.start(wiped...)...)
		w.start(nodes[2])
		w.one("data", nodes...)
	})
}

func TestEmptyNodeFoundsNothingUntilGossipListsItsSeed(t *testing.T) {
	inWorld(t, func(w *world) {
		members := w.cluster("row")
		empty := w.start(w.add(1, seeking(members[0]), func(n *node) { n.behind = true })...)[0]
		if own := empty.Identity(); own.ID != 0 {
			t.Fatalf("it has founded a cluster: %+v", own)
		}
		empty.behind = false
		w.run(5 * time.Second)
		w.one("row", append(members, empty)...)
	})
}

func TestMinorityThatHasHungThroughARestoreStops(t *testing.T) {
	for _, replace := range []bool{true, false} {
		inWorld(t, func(w *world) {
			nodes := w.start(w.add(5)...)
			nodes[0].rows["mistake"] = true
			w.run(time.Second)
			hung := each(nodes[3:], in(1))
			each(nodes[1:3], (*node).wipe)
			nodes[0].restore(replace)
			w.one("backup", w.start(nodes[:3]...)...)

			each(hung, in(0))
			w.run(time.Second)
			w.one("backup", nodes[:3]...)
			for _, n := range hung {
				if err := n.Obstacle(); !IsRefusal(err) {
					t.Errorf("with replace=%t, %s still serves, and says %v", replace, n.self.ID, err)
				}
			}
		})
	}
}

func TestNewClusterIsFinalOnceItHasDataAndAllItsSeeds(t *testing.T) {
	inWorld(t, func(w *world) {
		production, staging := w.cluster("production"), w.add(2, in(1))
		w.start(each(staging, seeking(staging...))...)[0].rows["staging"] = true
		w.run(time.Second)
		each(staging, in(0))
		w.run(5 * time.Second)
		w.one("staging", staging...)
		w.start(each(staging, seeking(production...))...)
		w.one("production", production...)
		w.reports(production[0], "keep the disks of the older cluster", true)
	})
}

func TestGatewayLeftRunningDoesNotUndoARestore(t *testing.T) {
	inWorld(t, func(w *world) {
		stores := w.cluster("mistake")
		w.start(w.add(1, gateway)...)
		each(stores, (*node).wipe)[0].restore(false)
		w.one("backup", w.start(stores...)...)
	})
}

func TestMembersRestartBesideANodeThatWasRestoredByMistake(t *testing.T) {
	inWorld(t, func(w *world) {
		nodes := w.cluster("data")
		nodes[0].restore(true)
		w.out("If it was a mistake", w.start(nodes[0])...)
		w.start(nodes[1])
		w.one("data", nodes[1:]...)
	})
}

func TestOldDirectoriesDoNotVouchForEachOther(t *testing.T) {
	inWorld(t, func(w *world) {
		nodes := each(w.cluster("mistake"), stopped)
		nodes[0].restore(false)
		w.start(nodes[0])
		w.out("from before", w.start(nodes[1:]...)...)
		w.one("mistake", w.start(each(nodes[1:], seeking(nodes[1:]...))...)...) // the restored node may be another cluster's
	})
}

func TestRestoredNodeDoesNotReportItsOwnPredecessor(t *testing.T) {
	inWorld(t, func(w *world) {
		n := each(w.cluster("mistake"), stopped)[0]
		before := n.Self()
		n.restore(true)
		if w.start(n); n.Refuse(before, "") == nil {
			t.Error("the predecessor is admitted")
		}
		w.reports(n, "refused", false)
	})
}

func TestUpgradedClusterWithDNSSeedsBecomesFinal(t *testing.T) {
	inWorld(t, func(w *world) {
		if n := w.start(each(w.cluster("data", old, func(n *node) { n.dnsSeeds = true }), upgraded)...)[0]; !n.Identity().Final {
			t.Errorf("the identity is %+v", n.Identity())
		}
	})
}

func TestMemberThatMayLackDataFillsNobody(t *testing.T) {
	inWorld(t, func(w *world) {
		member := w.cluster("data")[0]
		each(w.nodes[1:], stopped)
		member.doubt = errors.New("the others are away")
		n := w.start(w.add(1)...)[0]
		w.out("the others are away", n)
		member.doubt = nil
		w.run(2 * refusalPause)
		w.one("data", member, n)
	})
}

func TestNewNodeIsReadyWhenTheMembersKnowIt(t *testing.T) {
	inWorld(t, func(w *world) {
		members, n := w.cluster("data"), w.add(1)[0]
		n.open()
		each(members, (*node).turn)
		for range 3 {
			n.turn()
		}
		if !n.Identity().Filled || n.Obstacle() == nil {
			t.Errorf("the identity is %+v, and the node says %v", n.Identity(), n.Obstacle())
		}
		w.run(restPoll)
		w.one("data", w.nodes...)
	})
}

// A member drops its answer if it is just removing the node's previous process.
func TestLostAnswerDelaysAStartOnlyBriefly(t *testing.T) {
	inWorld(t, func(w *world) {
		members, n := w.cluster("data"), w.add(1)[0]
		n.unanswered = 1
		began := time.Now()
		n.open()
		each(members, (*node).turn)
		for range 3 {
			n.turn()
		}
		if took := time.Since(began); !n.Identity().Filled || took > time.Second {
			t.Errorf("after %v the identity is %+v", took, n.Identity())
		}
	})
}

func TestNewcomerLacksUsersUntilItHasCaughtUp(t *testing.T) {
	inWorld(t, func(w *world) {
		fetching := func(n *node) { n.fetching = true }
		want := func(when string, lacks bool, n *node) {
			t.Helper()
			for _, judge := range w.nodes {
				if judge.up && judge.LacksUsers(n.self.ID) != lacks {
					t.Errorf("%s, %s does not say %v of %s", when, judge.self.ID, lacks, n.self.ID)
				}
			}
		}
		first := w.start(w.add(1)...)[0]
		early := w.start(w.add(1, fetching, seeking(first))...)[0]
		want("in a cluster without data", false, early)

		first.rows["data"] = true
		late := w.start(w.add(1, fetching)...)[0]
		want("after the join", true, late)
		want("without the role", false, w.start(w.add(1, fetching, gateway)...)[0])
		w.start(late)
		want("after a restart", true, late)
		late.fetching = false
		w.run(time.Second)
		want("after it has caught up", false, late)
	})
}
