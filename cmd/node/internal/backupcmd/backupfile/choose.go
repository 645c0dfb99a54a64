package backupfile

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"rollcall/internal/directory/dirstore"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
)

// Choose returns the newest complete backup in name if that is a directory, and otherwise name itself. It never prefers a
// backup of nodes that have begun anew to one from before: it passes over such a backup if it has no users, and otherwise
// leaves the choice to the operator. It calls tell for each file that it passes over.
func (in *Inputs) Choose(ctx context.Context, name, cluster string, tell func(format string, args ...any)) (string, error) {
	files, err := candidates(name, cluster)
	if err != nil {
		return "", err
	}
	chosen := files[0].path
	var latest *content // of chosen; nil until needed
	for _, f := range files[1:] {
		if f.future && !files[0].future {
			tell("! %s is passed over, because its date is in the future", f.path)
		}
		if node := in.firstNode(f.path); node != 0 && node == in.firstNode(chosen) {
			continue
		}
		if latest == nil {
			latest = new(in.examine(ctx, chosen))
		}
		switch old := in.examine(ctx, f.path); {
		case latest.parts == nil: // reading it will give the reason
			return chosen, ctx.Err()
		case !latest.mayLackDataOf(old) || latest.continues(old):
		case latest.hasUsers():
			return "", fmt.Errorf("the newest backup, %s, may lack the data of %s, since its nodes may have begun with empty disks: name one of the files, or both to merge them", chosen, f.path)
		default:
			tell("! %s is passed over, because it has no users and its nodes may have begun with empty disks", chosen)
			chosen, latest = f.path, &old
		}
	}
	return chosen, ctx.Err()
}

// firstNode returns the node of a backup's first part, or 0 if that cannot be read.
func (in *Inputs) firstNode(path string) uint64 {
	r, err := in.Open(path)
	if err != nil {
		return 0
	}
	defer func() { _ = r.Close() }() // nothing was written
	head, _ := persistence.NewBackupReader(r).Next()
	return head.Node
}

// examine returns the content of a backup, or only its size if it cannot be read.
func (in *Inputs) examine(ctx context.Context, path string) (c content) {
	if info, err := os.Stat(path); err == nil {
		c.bytes = info.Size()
	}
	c.parts, _ = in.Scan(ctx, path, c.dating())
	return c
}

// dating returns a visitor that sets c.oldest.
func (c *content) dating() Visitor {
	note := func(ms int64) {
		if t := time.UnixMilli(ms); ms > 0 && (c.oldest.IsZero() || t.Before(c.oldest)) {
			c.oldest = t
		}
	}
	return Visitor{
		User: func(u persistence.Commit) {
			for _, e := range u.Elements {
				note(e.Stamp.Version.Millis())
			}
		},
		Policy: func(p presence.Policy) { note(p.Version.Millis()) },
		Row: func(r *messages.Row) {
			if dirstore.IsRow(r) {
				note(time.UnixMicro(int64(r.Version)).UnixMilli())
			}
		},
	}
}

// continues reports whether c has data from before old was taken, as after a restore or a move to other machines.
func (c content) continues(old content) bool {
	return old.parts != nil && !c.oldest.IsZero() && c.oldest.Before(old.parts[0].Taken.Truncate(time.Millisecond))
}

func (c content) hasUsers() bool {
	return slices.ContainsFunc(c.parts, func(p Part) bool { return p.Users > 0 })
}
