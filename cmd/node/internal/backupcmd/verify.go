package backupcmd

import (
	"context"
	"errors"
	"io"

	"rollcall/cmd/internal/display"
	"rollcall/cmd/node/internal/backupcmd/backupfile"
)

// verifyAll checks each named backup without restoring it, and describes its content on out. It goes on after a bad
// backup, and returns the errors of all.
func verifyAll(ctx context.Context, in *backupfile.Inputs, names []string, cluster string, out io.Writer) (err error) {
	for _, name := range names {
		err = errors.Join(err, verify(ctx, in, name, cluster, display.NewProgress(out)))
	}
	return err
}

func verify(ctx context.Context, in *backupfile.Inputs, name, cluster string, m *display.Progress) error {
	name, err := resolve(ctx, in, name, cluster, m)
	if err != nil {
		return err
	}
	var rows rowCounter
	parts, err := in.Scan(ctx, name, backupfile.Visitor{Row: rows.Add})
	if err != nil {
		return err
	}
	of, nodes := "", map[uint64]bool{}
	for _, p := range parts {
		nodes[p.Node] = true
		if p.Cluster != "" && cluster != "" && p.Cluster != cluster {
			return errors.New(backupfile.Label(name) + " is from cluster " + p.Cluster + ", not from " + cluster)
		}
		if p.Cluster != "" {
			of = " of cluster " + p.Cluster
		}
		m.Printf("%s: %d users, %d policies, %s, as of %s", nodeID(p.Node), p.Users, p.Policies, display.Size(p.Bytes), display.Time(p.Taken))
	}
	m.Printf("%s is intact: %s%s%s", backupfile.Label(name), display.Quantity(len(nodes), "node"), of, rows.Count().Suffix())
	if c := judgeScanned(parts); c.Judged() {
		m.Printf("%s", c.Verdict())
	} else {
		m.Printf("it does not record whether it is complete, because it is from a stopped node or an earlier release")
	}
	return nil
}
