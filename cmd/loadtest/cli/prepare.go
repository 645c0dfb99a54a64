package cli

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"rollcall/load/identity"
	"rollcall/load/population"
	"rollcall/load/run"
	"rollcall/load/scenario"
	"rollcall/load/socket"
	"rollcall/load/target"
	"rollcall/presence"
)

// Own is how a node of the load tester's own is started.
type Own struct {
	Node    string `type:"existingfile" help:"Another build of the node's program. Default: the node that is in this program."`
	Data    string `help:"Directory for its data and its log, kept afterwards. Default: a temporary one, removed."`
	NoFsync bool   `name:"no-fsync" help:"It does not force commits to the disk."`
	Floor   bool   `help:"Instead of a node: a program that passes states on and does nothing else, to compare a node with."`
}

// Remote is how nodes that run already are reached.
type Remote struct {
	Target       []string `placeholder:"URL" help:"Public address of a node; more are further nodes of its cluster, used in turn."`
	Admin        []string `placeholder:"URL" help:"Address of a node's admin listener, for its CPU and memory. One for each target, to compare with others."`
	TokenCommand string   `name:"token-command" placeholder:"CMD" help:"Shell command that reads 'tenant user' lines and prints an access token for each."`
	TokenFile    string   `placeholder:"FILE" help:"File with an access token a line, one for each person."`
	TokenURL     string   `name:"token-url" and:"clients" placeholder:"URL" help:"Token endpoint for the client-credentials flow."`
	Clients      string   `and:"clients" placeholder:"FILE" help:"With --token-url: file with a line for each person, 'id secret' or 'id secret account password'."`
	Scope        []string `help:"With --token-url: scopes to ask for."`
	Audience     string   `help:"With --issuer or --token-url: the nodes' --audience. Default with --issuer: api://rollcall-loadtest."`
	Issuer       string   `placeholder:"URL" help:"URL of a loadtest issuer, whose tokens the nodes believe."`
	IssuerKey    string   `name:"issuer-key" default:"loadtest.key" help:"With --issuer: its key."`
}

// prepared is all that a run needs, and what is to be closed after it.
type prepared struct {
	config run.Config
	fleet  *target.Fleet // nil: the nodes are somebody else's
	keys   *identity.KeyServer
	dir    *target.Scratch // nil: none is needed
	log    *os.File        // of the load gateway; nil: there is none
}

// close ends all of it. With keep, or when something ends badly, the logs stay.
func (p *prepared) close(keep bool) (err error) {
	if p.config.Virtual != nil {
		err = p.config.Virtual.Close()
	}
	if p.log != nil {
		err = errors.Join(err, p.log.Close())
	}
	if p.fleet != nil {
		err = errors.Join(err, p.fleet.Stop())
	}
	if p.keys != nil {
		err = errors.Join(err, p.keys.Close())
	}
	if p.dir != nil {
		err = errors.Join(err, p.dir.Close(keep || err != nil))
	}
	return err
}

// prepare finds or starts the nodes and names the people.
func (o *Options) prepare(ctx context.Context, s *scenario.Scenario, people *population.People) (*prepared, error) {
	p := &prepared{config: run.Config{Scenario: s, People: people, StartAt: o.startAt, SignOut: len(o.Target) > 0}}
	var err error
	if len(o.Target) == 0 {
		err = o.start(ctx, p)
	} else {
		err = o.reach(ctx, p)
	}
	if err == nil {
		err = o.host(ctx, p)
	}
	if err != nil {
		return nil, errors.Join(err, p.close(ctx.Err() == nil))
	}
	need := target.Need{Sockets: sockets(people), Loopback: true, Targets: len(p.config.Targets)}
	for _, t := range p.config.Targets {
		need.Loopback = need.Loopback && t.Loopback()
	}
	for i := range o.sources(need) {
		if need.Loopback {
			p.config.Sources = append(p.config.Sources, netip.AddrFrom4([4]byte{127, 0, 0, byte(2 + i)}))
		}
	}
	return p, nil
}

// workDir is where nodes of our own keep what they have: the wanted directory, or
// a temporary one.
func (p *prepared) workDir(wanted string) (dir string, err error) {
	if wanted != "" {
		return wanted, os.MkdirAll(wanted, 0o700)
	}
	if p.dir == nil {
		if p.dir, err = target.NewScratch(); err != nil {
			return "", err
		}
	}
	return p.dir.Dir, nil
}

// start runs nodes of our own, with an issuer of our own.
func (o *Options) start(ctx context.Context, p *prepared) error {
	dir, err := p.workDir(o.Data)
	if err != nil {
		return err
	}
	program := []string{o.Node}
	if o.Node == "" {
		if program, err = self(); err != nil {
			return fmt.Errorf("this program cannot find itself, name a built node with --node: %w", err)
		}
	}
	key, err := identity.NewKey()
	if err != nil {
		return err
	}
	if p.keys, err = identity.ServeKey("127.0.0.1:0", key); err != nil {
		return err
	}
	s := p.config.Scenario
	issuer := identity.NewIssuer(p.keys.URL, key, o.needs(p))
	issuer.Life = s.Connect.Token
	c := target.Config{
		Command: program, Dir: dir, Nodes: s.Target.Nodes, Issuer: p.keys.URL, Audience: identity.Audience,
		Sockets: sockets(p.config.People), NoFsync: o.NoFsync, Floor: o.Floor,
	}
	if devices, _ := p.config.People.Hosted(); devices > 0 {
		if c.More, err = clusterArgs(dir, c.Nodes); err != nil {
			return err
		}
	}
	if !o.Floor {
		if c.Stored, err = stored(p.config.People, s.Policy, issuer.Users()); err != nil {
			return err
		}
	}
	p.fleet, err = target.Start(ctx, c)
	if err != nil {
		return err
	}
	p.config.Identity, p.config.Admins, p.config.Fleet = issuer, p.fleet.Admins(), p.fleet
	if err := p.aim(p.fleet.URLs()...); err != nil {
		return err
	}
	if o.Floor || s.Policy.Unlimited {
		return nil // it has none, or has them already
	}
	return target.SetPolicies(ctx, p.fleet.Nodes[0].URL, tenants(issuer.Users()),
		target.Policy{ChangeInterval: s.Policy.ChangeInterval, Grace: s.Policy.Grace}, issuer.Administrator)
}

// stored is what the nodes' stores hold before they start: policies that nobody can
// set later, and people who do not come where no load gateway stores them. nil is
// nothing.
func stored(people *population.People, policy scenario.Policy, users []identity.User) (*target.Stored, error) {
	var s target.Stored
	if policy.Unlimited {
		for _, name := range tenants(users) {
			tenant, err := presence.ParseTenant(name)
			if err != nil {
				return nil, err
			}
			s.Policies = append(s.Policies, target.FreePolicy(tenant, target.Policy{ChangeInterval: policy.ChangeInterval, Grace: policy.Grace}))
		}
	}
	if endpoints, _ := people.Hosted(); endpoints == 0 {
		for _, u := range users[people.Config.Users:] {
			tenant, err := presence.ParseTenant(u.Tenant)
			if err != nil {
				return nil, err
			}
			s.Users = append(s.Users, presence.UserID{Tenant: tenant, MRI: u.MRI})
		}
	}
	if len(s.Policies)+len(s.Users) == 0 {
		return nil, nil
	}
	return &s, nil
}

func (o *Options) needs(p *prepared) identity.Needs {
	return identity.Needs{Seed: p.config.People.Seed, Tenant: p.config.People.Tenants()}
}

func (p *prepared) aim(urls ...string) error {
	for _, u := range urls {
		t, err := socket.ParseTarget(u, nil)
		if err != nil {
			return err
		}
		p.config.Targets = append(p.config.Targets, t)
	}
	return nil
}

func tenants(users []identity.User) []string {
	var all []string
	for _, u := range users {
		all = append(all, u.Tenant)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// reachable asks the nodes that run already whether they are there, before anything
// is prepared for them.
func (o *Options) reachable(ctx context.Context) error {
	for _, u := range o.Target {
		t, err := socket.ParseTarget(u, nil)
		if err == nil {
			err = target.Ready(ctx, t.URL)
		}
		if err != nil {
			return fmt.Errorf("--target: %w", err)
		}
	}
	return nil
}

// reach finds nodes that run already and a source of tokens for the people.
func (o *Options) reach(ctx context.Context, p *prepared) error {
	if err := p.aim(o.Target...); err != nil {
		return fmt.Errorf("--target: %w", err)
	}
	p.config.Admins = o.Admin
	if _, err := target.Scrape(ctx, o.Admin); err != nil {
		return fmt.Errorf("--admin: %w", err)
	}
	var err error
	if p.config.Identity, err = o.identities(ctx, p); err != nil {
		return err
	}
	return p.tryLogin(ctx)
}

func loopback(urls []string) bool {
	return !slices.ContainsFunc(urls, func(u string) bool {
		t, err := socket.ParseTarget(u, nil)
		return err != nil || !t.Loopback()
	})
}

// perSource is how many connections share a source address: a port each, with
// room for those that have just ended.
const perSource = 10_000

// sources is how many source addresses are used.
func (o *Options) sources(n target.Need) int {
	switch most := target.ThisMachine().Loopback; {
	case !n.Loopback:
		return 1
	case o.Sources > 0:
		return min(o.Sources, most)
	default:
		return min((n.Sockets-1)/(perSource*n.Targets)+1, most)
	}
}
