package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"rollcall/cmd/internal/display"
	"rollcall/cmd/node/internal/backupcmd/backupfile"
)

// partError is the failure of one member's part, as opposed to a failure of the output.
type partError struct {
	error
	part backupPart
}

func (e partError) Unwrap() error { return e.error }

// fromNodes backs up running nodes. Each part states the number of all, so after a bad part the backup begins again:
// without the node through which the part came if that no longer answers, and otherwise without the member.
func (b *Backup) fromNodes(ctx context.Context, stdout io.Writer, to backupfile.Recipients, m *display.Progress) error {
	admins, failed := b.Admin, map[string]string{} // by member, the --admin through which its part has failed
	var last error
	for {
		sources, err := findAnswering(ctx, admins, b.Credential, func(err error) { m.Printf("! %v", err) })
		if err != nil && last != nil {
			return fmt.Errorf("%w; no --admin answers any longer. Give the --admin of several nodes, so that another one can take over", last)
		} else if err != nil {
			return err
		}
		admins = nil
		for _, s := range sources {
			admins = append(admins, s.Admin)
		}
		plan, err := b.plan(ctx, sources)
		if err != nil {
			return err
		}
		if plan.leaveOut(failed, admins); len(plan.parts) == 0 {
			return last
		}
		plan.lacksAsked = plan.lacksAsked || len(admins) < len(b.Admin)
		if b.Dir != "" {
			last = b.intoDirectory(ctx, plan, to, m)
		} else {
			last = b.intoOutput(ctx, plan, stdout, to, m)
		}
		bad, isPart := errors.AsType[partError](last)
		if !isPart || ctx.Err() != nil || len(plan.parts) == 1 {
			return last
		}
		failed[bad.part.member] = bad.part.via.Admin
		m.Printf("! %v; the backup begins again", bad)
	}
}

// leaveOut counts the members as missing whose parts have failed through a node that still answers.
func (p *backupPlan) leaveOut(failed map[string]string, answering []string) {
	var parts []backupPart
	for _, part := range p.parts {
		if slices.Contains(answering, failed[part.member]) {
			p.Expect(part.member, "")
			p.lacksAsked = true
			continue
		}
		_, part.interrupted = failed[part.member]
		parts = append(parts, part)
	}
	p.parts = parts
}

// intoOutput writes the backup to --output.
func (b *Backup) intoOutput(ctx context.Context, plan *backupPlan, stdout io.Writer, to backupfile.Recipients, m *display.Progress) error {
	var spool *backupfile.Spool
	if b.Output == "-" && len(plan.parts) > 1 {
		spool = backupfile.NewSpool(stdout)
		stdout = spool
	}
	err := writeBackup(ctx, b.Output, stdout, to, func(out *backupfile.Output) error { return plan.copyParts(ctx, out, m) })
	if spool != nil && err == nil {
		err = spool.Flush()
	} else if bad, isPart := errors.AsType[partError](err); spool != nil && !spool.Discard() && isPart {
		err = fmt.Errorf("%w; to go on without a member, write to a file or give TMPDIR room for the backup", bad.error)
	}
	if err != nil {
		return err
	}
	if plan.report(ctx, m); (plan.lacksAsked || b.All && plan.liveMissing) && !plan.Complete() {
		return errors.New("live members did not answer or gave no good part, so the backup lacks their parts")
	}
	return nil
}

// blame returns the error of the output if that has failed, and otherwise err as the fault of a part.
func blame(part backupPart, out *backupfile.Output, err error) error {
	_, failure := out.Write(nil) // a buffered writer keeps its error
	return cmp.Or(failure, error(partError{err, part}))
}
