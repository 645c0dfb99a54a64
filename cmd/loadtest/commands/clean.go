package commands

import (
	"context"
	"errors"
	"fmt"
	"io"

	"rollcall/cmd/cli"
	"rollcall/load/run"
	"rollcall/load/scenario"
)

// Clean holds the flags of loadtest clean.
type Clean struct {
	Scenario string  `arg:"" help:"Name or file of the test's scenario."`
	Seed     *uint64 `help:"As in the test."`
	Users    int     `help:"As in the test."`
	Scale    float64 `help:"As in the test."`
	Erase    bool    `help:"Erase the people too, with their history, through the first --admin."`

	Remote `embed:"" group:"The nodes, as in the test"`
}

// Run signs out every device of the scenario and clears the states that it published.
func (c *Clean) Run(ctx context.Context, out io.Writer) error {
	if len(c.Target) == 0 {
		return errors.New("--target is missing: name the nodes that the test ran against")
	}
	if c.Erase && len(c.Admin) == 0 {
		return errors.New("--erase needs --admin: name the admin listener of a node")
	}
	o := &Options{Seed: c.Seed, Users: c.Users, Scale: c.Scale, Remote: c.Remote}
	s, err := o.scenario(c.Scenario)
	if err != nil {
		return err
	}
	if ctx, err = o.withAccess(ctx); err != nil {
		return err
	}
	if err := o.reachable(ctx); err != nil {
		return err
	}
	s.Duration = 0 // no load is played, so short-lived tokens are enough
	p := &prepared{config: run.Config{Scenario: s, People: scenario.Generate(s.Population, s.Seed)}}
	if err := o.reach(ctx, p); err != nil {
		return err
	}
	if s.Population.Virtual > 0 {
		o.forgetLoadGateways(ctx, out)
	}
	if c.Erase {
		return erase(ctx, out, p.config)
	}
	devices := make([]int32, len(p.config.People.Devices))
	for d := range devices {
		devices[d] = int32(d)
	}
	_, _ = fmt.Fprintf(out, "cleaning up after %s, seed %d: %d devices\n", s.Name, s.Seed, len(devices))
	if err := run.New(p.config).Clean(ctx, devices); err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, cleaned)
	return err
}

func erase(ctx context.Context, out io.Writer, c run.Config) error {
	_, _ = fmt.Fprintf(out, "erasing the %d people of %s, seed %d\n", len(c.Identity.Users()), c.Scenario.Name, c.Scenario.Seed)
	if err := run.New(c).Erase(ctx, c.Admins[0], c.AdminToken); err != nil {
		return err
	}
	if err := run.RemoveDirectory(ctx, c); err != nil {
		return err
	}
	_, err := fmt.Fprintln(out, "The test's people are erased.")
	return err
}

const cleaned = "The test's people are signed out, and their watch lists and states removed."

// cleanUp removes a run's data from nodes that the load tester did not start. A failure does not change the test's
// result. If the run was aborted (ended is not nil), it only prints how to clean up later.
func cleanUp(ctx context.Context, out io.Writer, r *run.Run, ended error) {
	text := "To remove what the test has left at the nodes: loadtest clean, with the same scenario, seed, size, targets and tokens."
	if ended == nil {
		_, _ = fmt.Fprint(out, "\n  Cleaning up.")
		if err := r.Clean(ctx, r.Remaining()); err != nil {
			text = fmt.Sprintf("That failed: %s. %s", err, text)
		} else {
			text = cleaned
		}
	}
	_, _ = fmt.Fprintf(out, "\n  %s\n", cli.Plain(text))
}
