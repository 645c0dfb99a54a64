package replication

import (
	"slices"

	"rollcall/presence"
)

// unwritten are the commits that have succeeded by the disks of other nodes and still wait for the one here, whose
// queue bounds them. A read without them would go back behind an answer: the next change of a list would undo the last.
type unwritten map[presence.UserID][]*commit

func (w unwritten) remove(cm *commit) {
	if left := slices.DeleteFunc(w[cm.User], func(x *commit) bool { return x == cm }); len(left) > 0 {
		w[cm.User] = left
	} else {
		delete(w, cm.User)
	}
}

// including gives a loader the user's unwritten commits with what other nodes have.
func (w unwritten) including(u presence.UserID, then loader) loader {
	if len(w[u]) == 0 {
		return then
	}
	commits := slices.Clone(w[u])
	return func(r repairResult, err error) {
		r.found = slices.Clip(r.found) // other loaders share it
		for _, cm := range commits {
			r.found = append(r.found, cm.Commit)
		}
		then(r, err)
	}
}
