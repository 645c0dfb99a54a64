package commands

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"rollcall/cluster/secrets"
	"rollcall/load/identity"
	"rollcall/load/run"
	"rollcall/load/scenario"
	"rollcall/load/socket"
	"rollcall/load/target"
	"rollcall/presence"
)

// Own holds the flags for nodes that the load tester starts itself.
type Own struct {
	Node    string `type:"existingfile" help:"Another build of the node's program. Default: the node that is in this program."`
	Data    string `help:"Directory for its data and its log, kept afterwards. Default: a temporary one, removed."`
	NoFsync bool   `name:"no-fsync" help:"Start the node with --no-fsync."`
	Floor   bool   `help:"Test a minimal fan-out server instead of a node, as a baseline."`
}

// Remote holds the flags for testing nodes that are already running.
type Remote struct {
	Target       []string `placeholder:"URL" help:"Public URL of a node. Repeat it for more nodes of the cluster, which are used in turn."`
	Admin        []string `placeholder:"URL" help:"Address of a node's admin listener, through which all members' sockets, CPU and memory are read. Pages need it too."`
	TokenCommand string   `name:"token-command" placeholder:"CMD" help:"Shell command that reads 'tenant user' lines and prints an access token for each."`
	TokenFile    string   `placeholder:"FILE" help:"File with an access token a line, one for each person."`
	TokenURL     string   `name:"token-url" and:"clients" placeholder:"URL" help:"Token endpoint for the client-credentials flow."`
	Clients      string   `and:"clients" placeholder:"FILE" help:"With --token-url: file with a line for each person, 'id secret' or 'id secret account password'."`
	Scope        []string `help:"With --token-url: scopes to ask for."`
	Audience     string   `help:"With --issuer or --token-url: the nodes' --audience. Default with --issuer: api://rollcall-loadtest."`
	Issuer       string   `placeholder:"URL" help:"URL of a loadtest issuer, whose tokens the nodes accept."`
	IssuerKey    string   `name:"issuer-key" default:"loadtest.key" help:"With --issuer: its key."`

	AdminTokenFile string `env:"ROLLCALL_ADMIN_TOKEN_FILE" placeholder:"FILE" help:"File whose first token is sent to --admin. Default: the token in ROLLCALL_ADMIN_TOKEN, if any."`
	AdminCAFile    string `name:"admin-ca-file" env:"ROLLCALL_ADMIN_CA_FILE" placeholder:"FILE" help:"Authority in PEM that has signed the certificate of an https --admin. Default: the machine's authorities."`

	adminToken string
	issuerKey  ed25519.PrivateKey // a coordinator's, which replaces IssuerKey
	members    []clusterMember    // in the order of run.Config.Admins
}

// prepared holds the configuration of a run and the resources to release after it.
type prepared struct {
	config     run.Config
	fleet      *target.Fleet // nil when testing nodes that were already running
	keys       *identity.KeyServer
	dir        *target.Scratch // the temporary directory, if one was needed
	log        *os.File        // the load gateway's log, if there is a gateway
	gatewayDir string          // its store, which has a copy of the cluster's directories
}

// close releases all resources. It keeps the logs if keep is true or something fails to stop.
func (p *prepared) close(keep bool) (err error) {
	if p.config.Virtual != nil {
		err = errors.Join(p.config.Virtual.Close(), os.RemoveAll(p.gatewayDir))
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

// prepare starts or contacts the nodes and obtains the users' identities.
func (o *Options) prepare(ctx context.Context, s *scenario.Scenario, people *scenario.People) (*prepared, error) {
	p := &prepared{config: run.Config{Scenario: s, People: people, StartAt: o.startAt, SignOut: len(o.Target) > 0}}
	var err error
	if len(o.Target) == 0 {
		err = o.start(ctx, p)
	} else {
		err = o.reach(ctx, p)
		if err == nil {
			err = o.openSight(ctx, p.config)
		}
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
	p.config.Sources = o.sources(s, need)
	return p, nil
}

// workDir returns the directory for the data and logs of our own nodes: wanted, or a temporary one if that is empty.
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

// start starts the load tester's own token issuer and nodes.
func (o *Options) start(ctx context.Context, p *prepared) error {
	dir, err := p.workDir(o.Data)
	if err != nil {
		return err
	}
	program := []string{o.Node}
	if o.Node == "" {
		if program, err = self(); err != nil {
			return fmt.Errorf("cannot find this program's executable, name a built node with --node: %w", err)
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
		Command: program, Dir: dir, Nodes: s.Target.Nodes, Gateways: s.Target.Gateways, Issuer: p.keys.URL, Audience: identity.Audience,
		Sockets: sockets(p.config.People), NoFsync: o.NoFsync, Floor: o.Floor,
	}
	secure, err := p.configure(&c)
	if err != nil {
		return err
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
	if err := p.aim(secure, p.fleet.URLs()...); err != nil {
		return err
	}
	if o.Floor || s.Policy.Unlimited {
		return nil // nothing to set: the floor server has no policies, and unlimited policies are already stored
	}
	settings := target.Policy{ChangeInterval: s.Policy.ChangeInterval, Grace: s.Policy.Grace}.Settings()
	return target.SetPolicies(ctx, p.fleet.Nodes[0].Admin, identity.Tenants(issuer.Users()), func(string) string { return settings })
}

// configure adds what the scenario needs to the nodes' flags. If they require TLS, it returns the clients' configuration.
func (p *prepared) configure(c *target.Config) (secure *tls.Config, err error) {
	s := p.config.Scenario
	if s.Target.DefaultLimits {
		c.Sockets = -1
	}
	if devices, _ := p.config.People.Hosted(); devices > 0 {
		if c.More, err = clusterArgs(c.Dir, c.Nodes); err != nil {
			return nil, err
		}
	}
	if !s.Clients.TLS {
		return nil, nil
	}
	dir := filepath.Join(c.Dir, "tls")
	err = secrets.WriteSet(secrets.Set{
		Dir: dir, Cluster: target.ClusterName, Nodes: []secrets.SetNode{{Name: "public", Hosts: []string{"127.0.0.1"}}}, Now: time.Now(), Valid: certificateLife,
	})
	if err != nil {
		return nil, err
	}
	c.More = append(c.More, "--tls-cert", filepath.Join(dir, "public", "node.pem"), "--tls-key", filepath.Join(dir, "public", "node-key.pem"))
	authority, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	secure = &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool()}
	secure.RootCAs.AppendCertsFromPEM(authority)
	return secure, err
}

// stored returns the initial contents of the nodes' stores, or nil if there are none. These are the unlimited policies,
// which the admin API cannot set, and the users who never log in, unless a load gateway stores them.
func stored(people *scenario.People, policy scenario.Policy, users []identity.User) (*target.Stored, error) {
	var s target.Stored
	if policy.Unlimited {
		for _, name := range identity.Tenants(users) {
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

func (p *prepared) aim(secure *tls.Config, urls ...string) error {
	for _, u := range urls {
		t, err := socket.ParseTarget(u, secure)
		if err != nil {
			return err
		}
		p.config.Targets = append(p.config.Targets, t)
	}
	return nil
}

// reachable checks that every --target is ready, before any slow preparation.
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

// reach prepares a test of running nodes: it checks their addresses, obtains tokens and tries one login.
func (o *Options) reach(ctx context.Context, p *prepared) error {
	if err := p.aim(nil, o.Target...); err != nil {
		return fmt.Errorf("--target: %w", err)
	}
	if err := o.checkSourceFamily(); err != nil {
		return err
	}
	if err := o.findMembers(ctx, &p.config); err != nil {
		return err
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
