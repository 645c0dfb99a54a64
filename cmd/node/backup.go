package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"rollcall/cmd/internal/display"
	"rollcall/cmd/node/internal/adminapi"
	"rollcall/cmd/node/internal/rowcount"
	"rollcall/cmd/serve"
	"rollcall/gateway"
	"rollcall/messages"
	"rollcall/persistence"
)

// Backup holds the flags of the backup command.
type Backup struct {
	Admin   []string `default:"http://127.0.0.1:8081" env:"ROLLCALL_ADMIN" help:"URL of a running node's admin API (--admin-listen). Repeat it for every node of a cluster: the file then holds one part per node."`
	All     bool     `help:"Fail unless every live member that keeps users is among --admin."`
	Data    string   `placeholder:"DIR" help:"Data directory of a stopped node, instead of --admin."`
	Cluster string   `help:"With --data: name of the cluster, to be noted in the backup."`
	Output  string   `short:"o" required:"" placeholder:"FILE" help:"File to write, which must not exist; - is the standard output."`

	adminapi.Credential `embed:""`
}

// Run writes the backup and reports progress on standard error.
func (b *Backup) Run(ctx context.Context) error { return b.run(ctx, os.Stdout, os.Stderr) }

func (b *Backup) run(ctx context.Context, stdout, stderr io.Writer) error {
	if b.Data != "" && b.All {
		return errors.New("--all is for running nodes: give their --admin, or leave it out")
	}
	if b.Data == "" && b.Cluster != "" {
		display.UnusedFlag(stderr, "--cluster", "without --data: running nodes know the name of their cluster")
	}
	if f, ok := stdout.(*os.File); ok && b.Output == "-" && display.IsTerminal(f) {
		return errors.New("a backup is not written to a terminal: redirect the output, or name a file with -o")
	}
	out, err := b.create(stdout)
	if err != nil {
		return err
	}
	m := display.NewProgress(stderr)
	if b.Data != "" {
		err = b.fromDirectory(ctx, out, m)
	} else {
		err = b.fromNodes(ctx, out, m)
	}
	return out.end(err)
}

// output is a backup being written. The file has a temporary name until it is complete, so that a partial backup is
// never mistaken for a whole one.
type output struct {
	*bufio.Writer
	file *os.File // nil when writing to standard output
	name string
}

const outputBuffer = 256 << 10

const partial = ".partial"

func (b *Backup) create(stdout io.Writer) (*output, error) {
	if b.Output == "-" {
		return &output{Writer: bufio.NewWriterSize(stdout, outputBuffer)}, nil
	}
	if _, err := os.Lstat(b.Output); err == nil {
		return nil, fmt.Errorf("-o %s: the file exists, name another one", b.Output)
	}
	f, err := os.OpenFile(b.Output+partial, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return nil, fmt.Errorf("%s%s exists, from a backup that is running or was interrupted: remove it, or name another file with -o", b.Output, partial)
	}
	if err != nil {
		return nil, fmt.Errorf("-o: %w", err)
	}
	return &output{Writer: bufio.NewWriterSize(f, outputBuffer), file: f, name: b.Output}, nil
}

// end finishes the backup. If err is nil, it syncs the file and gives it its final name. Otherwise it removes the file.
func (o *output) end(err error) error {
	if err == nil {
		err = o.Flush()
	}
	if o.file == nil {
		return err
	}
	if err == nil {
		err = o.file.Sync()
	}
	err = errors.Join(err, o.file.Close())
	if err == nil {
		err = os.Rename(o.name+partial, o.name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(o.name+partial))
	}
	if runtime.GOOS == "windows" {
		return nil // Windows cannot sync a directory
	}
	dir, err := os.Open(filepath.Dir(o.name))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// fromDirectory backs up the data directory of a stopped node.
func (b *Backup) fromDirectory(ctx context.Context, out io.Writer, m *display.Progress) error {
	flags := serve.ClusterFlags{Cluster: b.Cluster}
	if b.Cluster != "" {
		if err := flags.Check(); err != nil {
			return err
		}
	}
	s, err := persistence.OpenExisting(persistence.Config{Dir: b.Data, Ballast: -1, Fatal: func(error) {}})
	if err != nil {
		return err
	}
	head := persistence.BackupHead{Cluster: b.Cluster, Part: 1, Of: 1}
	count, err := s.Backup(ctx, out, head, func(c persistence.BackupCount) {
		m.Update("%d users, %s", c.Users, display.Size(c.Bytes))
	})
	var rows rowcount.Counter
	if err == nil {
		err = s.Rows(nil, func(row *messages.Row) error {
			rows.Add(row)
			return nil
		})
	}
	if err = errors.Join(err, s.Close()); err != nil {
		return err
	}
	m.Printf("%s: %d users, %d policies%s, %s in %s", b.Data, count.Users, count.Policies, rows.Count().Suffix(), display.Size(count.Bytes), m.Elapsed())
	return nil
}

// source is a running node to back up or check, with its view of the cluster.
type source struct {
	adminapi.Client
	report gateway.ClusterReport
}

func (s *source) label() string { return labelIn(&s.report, s.report.Self) }

// fromNodes backs up each running node in turn, as one part of the file.
func (b *Backup) fromNodes(ctx context.Context, out io.Writer, m *display.Progress) error {
	sources, err := findNodes(ctx, b.Admin, b.Credential)
	if err != nil {
		return err
	}
	if missing := missingMembers(sources); len(missing) > 0 {
		text := fmt.Sprintf("not in this backup: %s", strings.Join(missing, ", "))
		if b.All {
			return fmt.Errorf("%s: name the --admin of each as well, or leave out --all", text)
		}
		m.Printf("%s. What only they have is missing; of each change two nodes have it, unless --ack was 1", display.Plain(text))
	}
	for i := range sources {
		if err := sources[i].copy(ctx, out, i+1, len(sources), m); err != nil {
			return err
		}
	}
	return nil
}

// findNodes fetches each node's view of the cluster. It fails unless they are distinct nodes of one cluster.
func findNodes(ctx context.Context, admins []string, token adminapi.Credential) ([]source, error) {
	if len(admins) > persistence.MaxBackupParts {
		return nil, fmt.Errorf("--admin: %d nodes are more than %d", len(admins), persistence.MaxBackupParts)
	}
	sources := make([]source, len(admins))
	for i, admin := range admins {
		s := &sources[i]
		s.Client = adminapi.Client{Admin: admin, Credential: token}
		body, err := s.Do(ctx, "GET", "/admin/v1/cluster")
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(body, &s.report); err != nil || s.report.Self == "" {
			return nil, errors.Join(fmt.Errorf("%s did not answer with a cluster: is it a node of this version?", admin), err)
		}
		if s.report.Cluster != sources[0].report.Cluster {
			return nil, fmt.Errorf("%s is of cluster %q, %s of %q: all nodes of a backup must be in one cluster",
				admins[0], display.Plain(sources[0].report.Cluster), admin, display.Plain(s.report.Cluster))
		}
		for j := range i {
			if sources[j].report.Self == s.report.Self {
				return nil, fmt.Errorf("%s and %s are the same node, %s", admins[j], admin, s.label())
			}
		}
	}
	return sources, nil
}

// missingMembers returns the live members with the presence role that are not among the sources.
func missingMembers(sources []source) (labels []string) {
	asked := map[string]bool{}
	for _, s := range sources {
		asked[s.report.Self] = true
	}
	for _, s := range sources {
		for _, m := range s.report.Members {
			live := m.State == "alive" || m.State == "suspect"
			if live && !asked[m.ID] && slices.Contains(m.Roles, "presence") {
				asked[m.ID] = true
				labels = append(labels, memberLabel(m.Name, m.ID))
			}
		}
	}
	return labels
}

// copy streams a node's part of the backup to out and verifies it while copying.
func (s *source) copy(ctx context.Context, out io.Writer, part, of int, m *display.Progress) error {
	began := time.Now()
	body, err := s.Stream(ctx, fmt.Sprintf("/admin/v1/backup?part=%d&of=%d", part, of))
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	r := persistence.NewBackupReader(io.TeeReader(bufio.NewReaderSize(body, outputBuffer), out))
	head, err := r.NextPart(part, of)
	if id := "n" + strconv.FormatUint(head.Node, 36); err == nil && id != s.report.Self {
		return fmt.Errorf("%s was %s and is %s now: begin again", s.Admin, s.label(), id)
	}
	var rows rowcount.Counter
	for err == nil {
		var record persistence.BackupRecord
		if record, err = r.Read(); err == nil {
			err = record.EachRow(rows.Add)
			m.Update("%s: %d users, %s", s.label(), r.Count().Users, display.Size(r.Count().Bytes))
		}
	}
	if !errors.Is(err, io.EOF) {
		return fmt.Errorf("%s sent an incomplete part: %w", s.Admin, err)
	}
	c := r.Count()
	from := cmp.Or(display.Plain(nameIn(&s.report, s.report.Self)), s.Admin)
	m.Printf("%s: %d users, %d policies%s, %s in %.1f s, as of %s, from %s", display.Plain(s.report.Self), c.Users, c.Policies, rows.Count().Suffix(),
		display.Size(c.Bytes), time.Since(began).Seconds(), head.Taken.Local().Format("2006-01-02 15:04:05.000"), from)
	return nil
}

// Restore holds the flags of the restore command.
type Restore struct {
	Data    string   `required:"" placeholder:"DIR" help:"Data directory to make: an empty one, or one that does not exist."`
	Cluster string   `help:"Cluster that the backups must come from. Default: any, but the same for all."`
	JSON    bool     `name:"json" help:"Print the result as JSON, one value per line."`
	Files   []string `arg:"" name:"file" type:"existingfile" help:"Backups, as the command backup writes them. Copies of a user in several of them are merged."`
}

// Run creates the data directory from the backups and reports progress on standard error.
func (r *Restore) Run(ctx context.Context) error { return r.run(ctx, os.Stdout, os.Stderr) }

func (r *Restore) run(ctx context.Context, stdout, stderr io.Writer) error {
	m := display.NewProgress(stderr)
	var rows rowcount.Counter
	report, err := persistence.Restore(ctx, persistence.RestoreConfig{
		Dir: r.Data, Files: r.Files, Cluster: r.Cluster, Row: rows.Add,
		Progress: func(p persistence.RestoreProgress) {
			switch {
			case p.Total > 0:
				m.Update("%s: %d of %d records, %s", p.Stage, p.Done, p.Total, m.Elapsed())
			default:
				m.Update("%s: %d records, %s", p.Stage, p.Done, m.Elapsed())
			}
		},
	})
	if err != nil {
		return err
	}
	for _, p := range report.Parts {
		m.Printf("from node n%s as of %s", strconv.FormatUint(p.Node, 36), display.Time(p.Taken))
	}
	count := rows.Count()
	m.Printf("%s: %d users, %d policies%s, verified, in %s; the node will be n%s",
		r.Data, report.Users, report.Policies, count.Suffix(), m.Elapsed(), strconv.FormatUint(report.Node, 36))
	var faults strings.Builder
	storeFaults(&faults, r.Data, &report.Check)
	if text := strings.TrimSpace(faults.String()); text != "" {
		m.Printf("%s", text)
	}
	if !r.JSON {
		return nil
	}
	return display.JSON(stdout, struct {
		persistence.RestoreReport
		rowcount.Count
	}{report, count})
}
