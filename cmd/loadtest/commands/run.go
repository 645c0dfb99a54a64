package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"rollcall/cmd/cli"
	"rollcall/load/report"
	"rollcall/load/run"
	"rollcall/load/scenario"
	"rollcall/load/sizing"
	"rollcall/load/target"
	"rollcall/node/heap"
)

// Smoke holds the flags of loadtest smoke.
type Smoke struct {
	Options `embed:""`
}

// Run runs the smoke scenario.
func (s *Smoke) Run(ctx context.Context, out io.Writer) error {
	return s.carryOut(ctx, out, "smoke")
}

// Run holds the flags of loadtest run.
type Run struct {
	Scenario string `arg:"" help:"Name of a scenario, as printed by list, or a YAML file."`
	Options  `embed:""`
}

// Run runs the scenario.
func (r *Run) Run(ctx context.Context, out io.Writer) error {
	return r.carryOut(ctx, out, r.Scenario)
}

// Options holds the flags shared by smoke and run.
type Options struct {
	Seed          *uint64       `help:"Override the scenario's seed, which gives different users and timing."`
	Users         int           `help:"Override the number of users; rates, hot users' watchers and publishes in flight change in proportion."`
	Scale         float64       `help:"Scale the test, such as 0.1 for a tenth of the users. An alternative to --users."`
	Duration      time.Duration `help:"Override the length of the load."`
	LoginRate     float64       `placeholder:"N" help:"Override the number of people who log in each second."`
	MetricsListen string        `placeholder:"HOST:PORT" help:"Serve the running test's metrics for Prometheus at /metrics of this address."`
	Plain         bool          `help:"Print lines instead of a table, as when the output is not a terminal."`
	Force         bool          `help:"Run even if this machine lacks memory, descriptors or ports."`
	Variant       string        `hidden:"" help:"A test of loadtest sizing, in JSON."`
	Sources       int           `kong:"-"` // the number of loopback addresses, for programs that fill in Options themselves
	SourceList    []string      `name:"sources" placeholder:"ADDRESS" help:"Local addresses or prefixes to connect from, such as 10.0.0.5,10.0.1.0/28. A number takes so many of 127.0.0.2 and following. Default: on loopback, as many as are needed."`

	Files  `embed:""`
	Parts  `embed:"" group:"Several machines"`
	Own    `embed:"" group:"A node of its own (without --target)"`
	Remote `embed:"" group:"Nodes that run already"`

	Hosting `embed:"" group:"Virtual users, with nodes that run already"`

	addresses []netip.Addr   // those of SourceList
	metrics   *metricsServer // nil without MetricsListen
}

// carryOut runs the named scenario from set-up to the report files.
func (o *Options) carryOut(ctx context.Context, out io.Writer, name string) error {
	ctx, err := o.withAccess(ctx)
	if err != nil {
		return o.failed(name, err)
	}
	if o.MetricsListen != "" {
		if o.metrics, err = listenForMetrics(o.MetricsListen); err != nil {
			return o.failed(name, fmt.Errorf("--metrics-listen: %w", err))
		}
		defer o.metrics.Close()
		_, _ = fmt.Fprintln(out, "Metrics are at", o.metrics.URL)
	}
	if o.Workers != 0 {
		return o.coordinate(ctx, out, name)
	}
	p, err := o.setUp(ctx, out, name)
	if err != nil {
		return o.failed(name, err)
	}
	r, outcome, ended := o.play(ctx, out, p)
	err = errors.Join(ended, p.close(ended != nil && ctx.Err() == nil && !errors.Is(ended, errInterrupted)))
	outcome.Environment.Machine, outcome.Environment.Command = target.Describe(), strings.Join(os.Args, " ")
	outcome.Environment.OwnNode, outcome.Environment.Fsync = p.fleet != nil, p.fleet != nil && !o.NoFsync
	for i := 0; p.fleet != nil && i < len(outcome.Members); i++ {
		outcome.Members[i].Name = fmt.Sprint("node", i+1)
	}
	o.describeMembers(ctx, outcome)
	err = o.conclude(out, outcome, err)
	if p.fleet == nil {
		if cleanUp(ctx, out, r, ended); p.config.Virtual != nil {
			o.forgetLoadGateways(context.WithoutCancel(ctx), out)
		}
	}
	return err
}

// setUp loads the scenario, generates the users, and prepares the nodes and their stores.
func (o *Options) setUp(ctx context.Context, out io.Writer, name string) (*prepared, error) {
	s, err := o.scenario(name)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(o.needsOwnNodes(s), o.readSources(), o.readParts(s, time.Now())); err != nil {
		return nil, err
	}
	if err := o.check(s.Name, o.part.Number); err != nil {
		return nil, err
	}
	return o.setUpFor(ctx, out, s)
}

func (o *Options) setUpFor(ctx context.Context, out io.Writer, s *scenario.Scenario) (*prepared, error) {
	if err := o.reachable(ctx); err != nil {
		return nil, err
	}
	people, err := o.people(s)
	if err != nil {
		return nil, err
	}
	o.announce(out, s, people)
	p, err := o.prepare(ctx, s, people)
	if err != nil {
		return nil, err
	}
	if got := p.config.People.Config.Tenants; got != s.Population.Tenants {
		cli.Line(out, "! The tokens are of %s, which the test plays instead of the scenario's %d.", cli.Quantity(got, "tenant"), s.Population.Tenants)
	}
	o.warnOfUnmeasured(out)
	if err := p.store(ctx, out); err != nil {
		return nil, errors.Join(err, p.close(ctx.Err() == nil))
	}
	return p, nil
}

// announce prints the test's expected duration and memory use.
func (o *Options) announce(out io.Writer, s *scenario.Scenario, people *scenario.People) {
	var steps []string
	if from, to := people.Absent(); to > from {
		steps = append(steps, fmt.Sprintf("%d people to store", to-from))
	}
	if !s.Connect.Measured && s.Connect.Over > 0 {
		steps = append(steps, fmt.Sprintf("%s of logins", s.Connect.Over))
	}
	text := strings.Join(append(steps, fmt.Sprintf("%s of load", s.Duration)), ", ")
	if !o.startAt.IsZero() {
		text += " from " + o.startAt.Format(time.RFC3339)
	}
	_, _ = fmt.Fprintf(out, "%s: %s; about %s of this machine's memory\n", s.Name, text, formatSize(float64(o.need(s, people).Memory())))
}

// needsOwnNodes returns an error if the scenario needs something that --target or --floor cannot provide.
func (o *Options) needsOwnNodes(s *scenario.Scenario) error {
	if o.Floor && (s.Target.Nodes > 1 || s.Population.Virtual > 0 || s.Connect.SSE > 0 || len(o.Target) > 0 ||
		s.Population.Pages > 0 || s.Rooms.Share > 0 || s.PhonesPublish() || s.Backend.Used() || s.Clients != scenario.Clients{}) {
		return fmt.Errorf("--floor stands for a single node that takes sockets: %s wants more", s.Name)
	}
	var what string
	switch {
	case len(o.Target) == 0:
		return nil
	case len(s.Faults) > 0:
		what = "kills and pauses nodes"
	case s.Population.Pages > 0 && len(o.Admin) == 0:
		return fmt.Errorf("%s imports a directory for its pages: give --admin, or set population.pages to 0", s.Name)
	case (s.Backend.Used() || s.Rooms.Followed && s.Rooms.Share > 0) && o.Issuer == "":
		return fmt.Errorf("%s has a backend, which needs an application's token for each tenant, and only a test issuer signs those: "+
			"give --issuer, or leave out the section backend and rooms.followed", s.Name)
	case s.Policy.Unlimited:
		what = "lifts the quotas of publishes (policy.unlimited)"
	case s.Population.Stored > s.Population.Users && s.Population.Virtual == 0:
		what = "writes people into the nodes' stores (population.stored without population.virtual)"
	default:
		return nil
	}
	return fmt.Errorf("%s %s, which the load tester does only to nodes that it has started itself: leave out --target", s.Name, what)
}

func (o *Options) scenario(name string) (*scenario.Scenario, error) {
	s, err := load(name)
	if err != nil {
		return nil, err
	}
	return s, o.adjust(s)
}

// adjust applies the flags that override a scenario's fields.
func (o *Options) adjust(s *scenario.Scenario) error {
	if o.Seed != nil {
		s.Seed = *o.Seed
	}
	switch {
	case o.Scale != 0 && o.Users > 0:
		return errors.New("--scale and --users both set the size: give one")
	case o.Scale < 0 || o.Scale > 1000 || o.Scale != o.Scale:
		return fmt.Errorf("--scale %g: use a factor above 0, up to 1000", o.Scale)
	case o.Scale > 0:
		s.Scale(int(o.Scale*float64(s.Population.Users) + 0.5))
	case o.Users != 0:
		s.Scale(o.Users)
	}
	if o.Variant != "" {
		var t sizing.Test
		if err := json.Unmarshal([]byte(o.Variant), &t); err != nil {
			return fmt.Errorf("--variant: %w", err)
		}
		t.Apply(s)
	}
	if o.Duration != 0 {
		s.Warmup = time.Duration(float64(s.Warmup) * float64(o.Duration) / float64(s.Duration))
		s.Duration = o.Duration
	}
	if o.LoginRate != 0 {
		seconds := float64(s.Population.Users) / o.LoginRate
		if !(seconds > 0 && seconds <= maxLoginTime.Seconds()) {
			return fmt.Errorf("--login-rate %g: use a rate at which all people log in within %s", o.LoginRate, maxLoginTime)
		}
		s.Connect.Over = time.Duration(seconds * float64(time.Second)).Round(time.Millisecond)
	}
	return s.Check()
}

const maxLoginTime = 24 * time.Hour

// sampled is the size of the trial population from which the needs of a larger one are estimated.
const sampled = 20_000

// people generates the population, and fails if this machine cannot hold the test. For a large test it checks a small
// sample first, so that generating cannot exhaust the memory.
func (o *Options) people(s *scenario.Scenario) (*scenario.People, error) {
	if s.Population.Users > sampled {
		small := *s
		small.Scale(sampled)
		if err := o.fits(s, scenario.Generate(small.Population, s.Seed).Split(o.part)); err != nil {
			return nil, err
		}
	}
	people := scenario.Generate(s.Population, s.Seed).Split(o.part)
	return people, o.fits(s, people)
}

// sockets returns the number of devices that need a socket.
func sockets(people *scenario.People) int {
	endpoints, _ := people.Hosted()
	return len(people.Devices) - endpoints
}

// need estimates the size of the whole scenario from people, which may be a sample of its population.
func (o *Options) need(s *scenario.Scenario, people *scenario.People) target.Need {
	all := func(n int) int { return int(float64(n) * float64(s.Population.Users) / float64(people.Config.Users)) }
	_, pairs := people.Pairs()
	endpoints, hosted := people.Hosted()
	need := target.Need{
		Sockets: all(sockets(people)), Endpoints: all(endpoints), Pairs: all(pairs), Hosted: all(hosted), Users: s.Population.Users, Stored: s.Population.Stored,
		OwnNode: len(o.Target) == 0, Nodes: s.Target.Nodes, Loopback: len(o.Target) == 0 || loopback(o.Target), Targets: max(len(o.Target), 1),
		Gateways: s.Target.Gateways,
	}
	if s.Rooms.Followed {
		need.Sockets += s.Population.Tenants
	}
	_, everywhere := people.Whole().Pairs()
	need.Sources, need.Elsewhere = max(len(o.sources(s, need)), 1), all(everywhere-pairs)
	return need
}

// fits returns an error if this machine cannot hold the test and --force is not set.
func (o *Options) fits(s *scenario.Scenario, people *scenario.People) error {
	lacks := o.need(s, people).Check(target.ThisMachine())
	if len(lacks) == 0 || o.Force {
		return nil
	}
	return fmt.Errorf("this machine cannot hold the scenario:\n  %s\n(--force begins all the same)", strings.Join(lacks, "\n  "))
}

// play runs the test and shows its progress as a live table or as lines.
func (o *Options) play(ctx context.Context, out io.Writer, p *prepared) (*run.Run, *report.Outcome, error) {
	ctx, interrupt := context.WithCancelCause(ctx)
	var guard sync.WaitGroup
	defer guard.Wait()
	defer interrupt(nil)
	guard.Go(func() { heap.UseHugePages(ctx) })
	if p.fleet != nil {
		guard.Go(func() {
			select {
			case err := <-p.fleet.Failed():
				interrupt(err)
			case <-ctx.Done():
			}
		})
	}
	title := fmt.Sprintf("%s  seed %d  %s", p.config.Scenario.Name, p.config.People.Seed, p.config.Targets[0].URL)
	if n := len(p.config.Targets); n > 1 {
		title += fmt.Sprintf(" and %d more", n-1)
	}
	show, end := o.show(ctx, out, title, interrupt)
	defer end()
	p.config.Progress = show
	r := run.New(p.config)
	outcome, err := r.Do(ctx)
	return r, outcome, err
}

// show returns a function that passes progress to the terminal, the metrics and the coordinator. Call end afterwards.
func (o *Options) show(ctx context.Context, out io.Writer, title string, interrupt func(error)) (show func(run.Progress), end func()) {
	screen, end := plainLines(out), func() {}
	if file, ok := out.(*os.File); !o.Plain && ok && cli.IsTerminal(file) && cli.IsTerminal(os.Stdin) {
		live := showLive(ctx, "Rollcall load test  "+title, func() { interrupt(errInterrupted) })
		screen, end = live.Progress, live.End
	}
	return func(p run.Progress) {
		if o.metrics != nil {
			o.metrics.Add(p)
		}
		if o.worker != nil {
			o.worker.Progress(p)
		}
		screen(p)
	}, end
}

// errInterrupted is the cause when the user stops a test.
var errInterrupted = errors.New("interrupted")
