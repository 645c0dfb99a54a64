package serving

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Reach is the roster as far as it decides whether a node can know the truth.
type Reach struct {
	Members int      // the members that take part, including this node
	Stores  int      // those of them that store users
	Away    []Absent // the members that store users and take no part, unless they are replaced or forgotten

	Newcomers int // those of Stores that have yet to fetch their users
	Silent    int // the others of Stores that do not answer at present

	// Behind means that this node stores users, and has not caught up with the other members since its start or a pause.
	Behind bool
	// Expect is the operator's minimum for Members, or 0. With 1, a single member that stores users is always enough.
	Expect int
}

// Absent is a member that stores users and takes no part.
type Absent struct {
	Name     string
	Outlived bool // another member had all of its data, and was running when it went
	Alive    bool // it gossips, so it only cannot be reached
	JustGone bool // the rosters may not say yet whether it was outlived

	// Succeeded means that an empty node with its address or name waits to be filled, so its own disk is gone.
	Succeeded bool
}

// Suffices reports whether a node that starts with this reach may serve.
func (r *Reach) Suffices() bool { return r.shortage(false) == nil }

// Vouches returns nil if the node may fill an empty one. The two would then serve together, so a node that is short of
// members must not while an absent one may have been running for longer.
func (r *Reach) Vouches(answering bool) error {
	unknown := slices.ContainsFunc(r.Away, func(a Absent) bool { return !a.Outlived && !a.Succeeded })
	switch {
	case r.Stores == 0 && len(r.Away) > 0:
		// A gateway has no users, so the empty nodes would serve without anybody's blocks and consent.
		return fmt.Errorf("if the disks of all members that store users are lost, restore a backup. Otherwise, %w", r.errAway())
	case answering || r.Stores >= 2 || r.Expect == 1 || !unknown:
		return nil
	}
	return r.errAway()
}

// Least returns the number of members below which no node of this cluster serves, or 0 if one may be enough.
func (r *Reach) Least() int {
	if r.Expect == 0 && r.Stores+len(r.Away) >= 3 {
		return 2
	}
	return r.Expect
}

// LacksUsers reports whether only newcomers answer, while another member may have users that they have not fetched. They would
// serve those users without their blocks and consent.
func (r *Reach) LacksUsers() bool {
	onlyNewcomers := r.Newcomers > 0 && r.Newcomers+r.Silent == r.Stores
	return onlyNewcomers && (r.Silent > 0 || slices.ContainsFunc(r.Away, func(a Absent) bool { return !a.Outlived }))
}

var (
	errNoStore   = errors.New("this gateway reaches no member that stores users. Start one, or mend the network")
	errNewcomers = errors.New("the members that answer are new, and have not fetched all users yet")
)

// shortage returns an error if the node reaches too few members. answering means that it has served until now.
func (r *Reach) shortage(answering bool) error {
	switch {
	case r.Stores == 0:
		return errNoStore
	case r.Stores == 1 && r.Expect != 1 && !r.oneStoreSuffices(answering):
		return r.errAway()
	case r.Expect != 1 && r.LacksUsers() && r.Silent > 0:
		return fmt.Errorf("%w. Start the others, or mend the network", errNewcomers)
	case r.Expect != 1 && r.LacksUsers():
		return fmt.Errorf("%w: %w", errNewcomers, r.errAway())
	case r.Members < r.Expect:
		return fmt.Errorf("this node sees %d members and expects %d. Start the others, mend the network, or lower the setting expect. "+
			"Kubernetes starts them only with podManagementPolicy Parallel", r.Members, r.Expect)
	}
	return nil
}

// oneStoreSuffices reports whether the only storing member that takes part has everything that the absent ones have. Two
// of those could serve together, and one could have served while this one was down.
func (r *Reach) oneStoreSuffices(answering bool) bool {
	if len(r.Away) != 1 {
		return len(r.Away) == 0
	}
	// The survivor of two. The roster notes that a moment after the other has gone, and keeps it across restarts.
	other := r.Away[0]
	return other.Outlived || answering && !r.Behind && (other.JustGone || other.Alive)
}

// errAway names the absent members, and the way to serve without them.
func (r *Reach) errAway() error {
	var names []string
	for _, a := range r.Away {
		names = append(names, a.Name)
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	remedy := "To serve without that data, "
	if r.Expect > r.Members {
		remedy += "remove the setting expect, and "
	}
	remedy += "run: rollcall forget " + strings.Join(names, " ")
	if slices.ContainsFunc(r.Away, func(a Absent) bool { return a.Alive }) {
		remedy = "Gossip still gets through, so open the peer port in both directions, and look for a refused certificate or clock in the log"
	}
	return fmt.Errorf("this node does not reach %s, and cannot know what has changed there. Start what is down, or mend the network. %s",
		strings.Join(names, " or "), remedy)
}
