package backupcmd

import (
	"fmt"
	"strings"
)

// Coverage describes what a backup of running nodes leaves out.
type Coverage struct {
	Missing  []string // the members that keep users and have no part in the backup
	NotReady string   // why a node that was asked may not know all members; empty if every such node has joined
}

// Complete reports whether the backup has every acknowledged change. One member may be missing, because a change is
// acknowledged when two have it.
func (c Coverage) Complete() bool { return len(c.Missing) <= 1 && c.NotReady == "" }

// Verdict says in a sentence or two whether the backup is complete.
func (c Coverage) Verdict() string {
	missing := "not in this backup: " + strings.Join(c.Missing, ", ")
	switch {
	case len(c.Missing) > 1:
		return fmt.Sprintf("the backup is INCOMPLETE; %s. Changes that only these have are missing. If they are running, give --all; if they are gone for good, run rollcall forget", missing)
	case c.NotReady != "":
		return "the backup is INCOMPLETE, because it is from a node that has not joined its cluster: " + c.NotReady
	case len(c.Missing) == 1:
		return fmt.Sprintf("the backup is complete with one node missing; %s. Another node has each of its changes, unless it has acknowledged some alone (--ack 1, or while cut off)", missing)
	}
	return "the backup is complete"
}
