package commands

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"strings"
	"time"

	"rollcall/cmd/cli"
	"rollcall/cmd/serve"
	"rollcall/internal/files"
	"rollcall/load/identity"
	"rollcall/load/report"
	"rollcall/load/run"
	"rollcall/load/scenario"
	"rollcall/load/target"
)

// plan is what a coordinator passes on to its workers. It names no file and no command.
type plan struct {
	Name, Source string // of the scenario
	Seed         *uint64
	Users        int
	Scale        float64
	LoginRate    float64
	Duration     time.Duration

	Target           []string
	Issuer, Audience string
	IssuerKey        []byte
	Join             []string
	Cluster          string
}

// minSecret is the least length of a secret. Whoever reaches the coordinator can try guesses offline.
const minSecret = 16

// readSecret reads the secret of a coordinator and its workers. With create, it makes a file that is missing.
func readSecret(file string, create bool) (string, error) {
	text, err := files.ReadText(file)
	if errors.Is(err, fs.ErrNotExist) && create {
		text = []byte(rand.Text() + "\n")
		err = os.WriteFile(file, text, 0o600)
	} else if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w; copy it from the coordinator, which makes it", err)
	}
	secret := strings.TrimSpace(string(text))
	if err == nil && len(secret) < minSecret {
		err = fmt.Errorf("%s has %d characters, and a secret needs %d", file, len(secret), minSecret)
	}
	if err != nil {
		return "", fmt.Errorf("--secret-file: %w", err)
	}
	return secret, nil
}

// coordinate runs a test on workers, from their attaching to the report files.
func (o *Options) coordinate(ctx context.Context, out io.Writer, name string) error {
	p, err := o.plan(ctx, name)
	if err != nil {
		return o.failed(name, err)
	}
	c, err := o.gather(ctx, out)
	if err != nil {
		return o.failed(name, err)
	}
	defer c.Close()
	outcome, ended := o.playOnWorkers(ctx, out, c, p)
	if outcome == nil {
		return o.failed(name, ended)
	}
	outcome.Environment.Command = strings.Join(os.Args, " ")
	o.describeMembers(ctx, outcome)
	err = o.conclude(out, outcome, ended)
	if ended != nil {
		cleanUp(ctx, out, nil, ended)
	} else if err := run.RemoveDirectory(ctx, p.config); err != nil {
		cli.Line(out, "  Cleaning up has failed: %v", err)
	}
	if p.config.Scenario.Population.Virtual > 0 {
		o.forgetLoadGateways(context.WithoutCancel(ctx), out)
	}
	return err
}

// planned is a test that waits for its workers.
type planned struct {
	config run.Config
	plan   plan
}

// plan checks all that the coordinator can, before any worker prepares.
func (o *Options) plan(ctx context.Context, name string) (*planned, error) {
	s, err := o.scenario(name)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(o.checkWorkers(s), o.needsOwnNodes(s), o.check(s.Name, 0), o.reachable(ctx)); err != nil {
		return nil, err
	}
	p := &planned{config: run.Config{Scenario: s}, plan: plan{
		Name: s.Name, Source: s.Source, Seed: o.Seed, Users: o.Users, Scale: o.Scale, LoginRate: o.LoginRate, Duration: o.Duration,
		Target: o.Target, Issuer: o.Issuer, Audience: o.Audience,
	}}
	if err := o.findMembers(ctx, &p.config); err != nil {
		return nil, err
	}
	if o.Issuer != "" {
		if p.plan.IssuerKey, err = identity.LoadKey(o.IssuerKey, false); err != nil {
			return nil, err
		}
	}
	if o.Issuer != "" && (s.Population.Pages > 0 || crossesTenants(s.Population)) {
		people := scenario.Generate(s.Population, s.Seed)
		issuer := identity.NewIssuer(o.Issuer, p.plan.IssuerKey, identity.Needs{Seed: s.Seed, Tenant: people.Tenants()})
		issuer.Audience = cmp.Or(o.Audience, identity.Audience)
		p.config.People, p.config.Identity = people, issuer
		if err := o.federate(ctx, people, issuer); err != nil {
			return nil, err
		}
	}
	if s.Population.Virtual > 0 {
		var join serve.ClusterFlags
		err = o.joinRunning(ctx, &join)
		p.plan.Join, p.plan.Cluster = join.Join, join.Cluster
	}
	return p, err
}

// checkWorkers returns an error if the flags or the scenario do not suit a test on workers.
func (o *Options) checkWorkers(s *scenario.Scenario) error {
	switch {
	case o.Workers < 1 || o.Workers > scenario.MaxParts:
		return fmt.Errorf("--workers %d: use 1 to %d", o.Workers, scenario.MaxParts)
	case o.Part+o.StartAt != "":
		return errors.New("--workers replaces --part and --start-at: leave those out")
	case len(o.Target) == 0:
		return errors.New("--workers needs --target: all workers load the same nodes")
	case o.TokenCommand+o.TokenFile+o.TokenURL+o.Secrets+o.GossipListen+o.PeerListen+o.Data != "" || len(o.SourceList) > 0:
		return errors.New("the coordinator plays no people: give --sources, --secrets, the load gateway's addresses and tokens other than --issuer to each worker")
	case s.Population.Pages > 0 && o.Issuer == "":
		return fmt.Errorf("%s has pages, and the coordinator imports their directory, so it must know the people: give --issuer", s.Name)
	}
	return checkSplit("--workers", s, o.Workers)
}

// gather returns a coordinator once all its workers have attached.
func (o *Options) gather(ctx context.Context, out io.Writer) (*Coordinator, error) {
	secret, err := readSecret(o.SecretFile, true)
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", o.Listen)
	if err != nil {
		return nil, fmt.Errorf("--listen: %w", err)
	}
	host, port, _ := net.SplitHostPort(l.Addr().String())
	if net.ParseIP(host).IsUnspecified() {
		host, _ = os.Hostname() // it is only an example
	}
	o.warnOfUnmeasured(out)
	_, _ = fmt.Fprintf(out, "Waiting for %d workers. Copy %s to each machine, and run there:\n\n  rollcall loadtest worker %s --secret-file %[2]s\n\n",
		o.Workers, o.SecretFile, net.JoinHostPort(host, port))
	c, err := serveWorkers(l, CoordinatorConfig{Secret: secret, Version: serve.Build().Version, Workers: o.Workers, Say: sayTo(out)})
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	if err := c.Gather(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func sayTo(out io.Writer) func(string, ...any) {
	return func(format string, args ...any) { cli.Line(out, format, args...) }
}

func (o *Options) playOnWorkers(ctx context.Context, out io.Writer, c *Coordinator, p *planned) (*report.Outcome, error) {
	ctx, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	s := p.config.Scenario
	show, end := o.show(ctx, out, fmt.Sprintf("%s  seed %d  %d workers", s.Name, s.Seed, o.Workers), interrupt)
	defer end()
	p.config.Barrier, p.config.Progress = c.Started, func(own run.Progress) { show(c.Combine(own)) }
	outcome, err := run.Coordinate(ctx, p.config, func() ([]*report.Outcome, error) { return c.Play(ctx, p.plan) })
	if outcome != nil {
		outcome.Environment.Machine = cmp.Or(outcome.Environment.Machine, target.Describe())
	}
	return outcome, err
}
