package backupfile

import (
	"bufio"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"
)

// Prune removes old backups after a complete one has been verified and added at the path written. It keeps that one,
// whatever its date, and so many others that keep complete ones remain. Incomplete and damaged backups are counted
// separately, so they never displace a good one; they also go once keep newer complete ones exist. Prune calls tell for
// each file that it removes, and for each that it does not treat as its name suggests.
func (d *Directory) Prune(ctx context.Context, written string, keep int, tell func(format string, args ...any)) error {
	files, err := d.list()
	if err != nil {
		return err
	}
	latest, err := inspect(ctx, written)
	if err != nil {
		return err
	}
	complete, others := 1, 0
	for _, f := range slices.DeleteFunc(files, func(f dated) bool { return f.path == written }) {
		old, damage := inspect(ctx, f.path)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		good := !f.incomplete && damage == nil
		switch {
		case complete < keep && good && !f.future: // a wrong date must not displace newer backups
			complete++
		case complete < keep && others < keep:
			if others++; damage != nil {
				tell("! %s is damaged, and does not count: %v", f.path, damage)
			}
		case damage == nil && latest.mayLackDataOf(old):
			tell("! %s is kept, because the cluster may have lost its data since. If it has not, remove the file", f.path)
		default:
			if err := os.Remove(f.path); err != nil {
				return err
			}
			tell("removed: %s", f.path)
		}
	}
	return nil
}

// content is what can be told about a backup without its secret key.
type content struct {
	bytes  int64
	parts  []Part    // nil if the backup is encrypted
	oldest time.Time // of the oldest write in it
}

func inspect(ctx context.Context, path string) (c content, err error) {
	f, err := os.Open(path)
	if err != nil {
		return c, err
	}
	defer func() { _ = f.Close() }() // the file is only read
	info, err := f.Stat()
	if err != nil {
		return c, err
	}
	if c.bytes = info.Size(); c.bytes == 0 {
		return c, errors.New("it is empty")
	} else if !strings.HasSuffix(path, ".age") {
		c.parts, err = Scan(ctx, bufio.NewReader(f), c.dating())
	}
	return c, err
}

// mayLackDataOf reports whether c may be a backup of nodes that have begun anew, which cannot know that they lack anything.
// They are other nodes than those of old, and have less data or none from that time.
func (c content) mayLackDataOf(old content) bool {
	if c.parts == nil || old.parts == nil {
		return c.bytes < old.bytes/2
	}
	var had, has uint64
	for _, p := range old.parts {
		if had += p.Users; slices.ContainsFunc(c.parts, func(own Part) bool { return own.Node == p.Node }) {
			return false
		}
	}
	for _, p := range c.parts {
		has += p.Users
	}
	return has < had || c.bytes < old.bytes || had > 0 && !c.continues(old)
}
