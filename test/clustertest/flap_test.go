package clustertest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// flap pulls and plugs the cable of a node every second, for so long, and leaves
// it in.
func (p *scene) flap(n *node, d time.Duration) error {
	for end := time.Now().Add(d); time.Now().Before(end); {
		for _, up := range []bool{false, true} {
			if err := errors.Join(p.link(n, up), p.traffic(time.Second)); err != nil {
				return err
			}
			for _, u := range p.crowd.users {
				if u.uplink.silence() >= strandedAfter && !slices.Contains(p.stranded, u.number) {
					progress("%s: no byte of user %d has reached its node for %s", p.script.name, u.number, strandedAfter)
					p.stranded = append(p.stranded, u.number)
				}
			}
		}
	}
	if len(p.stranded) > maxStranded {
		return fmt.Errorf("the connections of the users %v were silent for %s", p.stranded, strandedAfter)
	}
	return nil
}

// The node's clients use the flapping cable too, and TCP doubles its pause each time that it finds the cable out. In rare
// cases a device is therefore silent for so long that it is rightly shown as offline.
const (
	strandedAfter = 25 * time.Second // a session lasts 28 s, and moving to another node takes the rest
	maxStranded   = 2                // more are not explained by chance
)

// unmoved checks that every shard has stayed on its nodes. A shard that was copied while its node was taken for dead is
// removed again after the node's return, or is still waiting for that.
func (p *scene) unmoved() error {
	p.figures.moves = 0
	for _, n := range p.cluster.nodes {
		dropped, errD := n.metric("rollcall_copies_drops_total")
		extra, errE := n.metric("rollcall_copies_extra_shards")
		if err := errors.Join(errD, errE); err != nil {
			return err
		}
		p.figures.moves += int(dropped + extra)
	}
	return judgeMoves(p.figures.moves)
}

func judgeMoves(count int) error {
	if count > 0 {
		return fmt.Errorf("%d shards were copied to nodes that do not keep them", count)
	}
	return nil
}

func TestMovesAreFoundInTheMetrics(t *testing.T) {
	const text = "# HELP x_total X.\nx_total 3\nx_total_more 4\n"
	got, err := metricOf(text, "x_total")
	if err != nil || judgeMoves(int(got)) == nil {
		t.Errorf("%g moves, %v, were taken for none", got, err)
	}
	if _, err := metricOf(strings.ReplaceAll(text, "x_total 3\n", ""), "x_total"); err == nil {
		t.Error("a metric that is not there has a value")
	}
	if err := judgeMoves(0); err != nil {
		t.Error(err)
	}
}
