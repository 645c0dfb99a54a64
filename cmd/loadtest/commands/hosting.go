package commands

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"rollcall/cluster/secrets"
	"rollcall/cmd/cli"
	"rollcall/cmd/serve"
	"rollcall/load/report"
	"rollcall/load/target"
	"rollcall/load/virtual"
)

// Hosting holds the flags with which the load tester's gateway joins a running cluster to host virtual users.
type Hosting struct {
	Join         []string `placeholder:"SEED" help:"Gossip address of a node of the cluster, as 10.0.0.1:7946. May be repeated. Default: asked of the first --admin."`
	Cluster      string   `help:"Name of the cluster. Default: asked of the first --admin, else rollcall."`
	Secrets      string   `type:"existingdir" placeholder:"DIR" help:"Certificates and gossip keys for the load gateway, as the certs command makes them. Needed beyond loopback addresses."`
	GossipListen string   `placeholder:"HOST:PORT" help:"Gossip address of the load gateway. Default: a free port of the address that leads to --join."`
	PeerListen   string   `placeholder:"HOST:PORT" help:"Data port address of the load gateway. Default: a free port on the same host."`
}

// certificateLife is the validity of the certificates for nodes that the load tester starts.
const certificateLife = 30 * 24 * time.Hour

// clusterArgs creates certificates below dir and returns the node flags that let the load gateway join. A single node
// is made a cluster of one.
func clusterArgs(dir string, nodes int) ([]string, error) {
	secretsDir := filepath.Join(dir, "secrets")
	err := secrets.WriteSet(secrets.Set{
		Dir: secretsDir, Cluster: target.ClusterName, Nodes: []secrets.SetNode{{Name: "node"}, {Name: "gateway"}}, Now: time.Now(), Valid: certificateLife,
	})
	args := []string{"--secrets", filepath.Join(secretsDir, "node")}
	if nodes <= 1 {
		args = append(args, "--cluster", target.ClusterName, "--gossip-listen", "127.0.0.1:0", "--drain-timeout", "0s")
	}
	return args, err
}

// gatewayGCPercent is the collector's headroom in a load tester with virtual endpoints, which are many and make little
// garbage. The estimates of target.Need assume this value.
const gatewayGCPercent = 80

// host starts the load gateway if the scenario has virtual users.
func (o *Options) host(ctx context.Context, p *prepared) error {
	if devices, _ := p.config.People.Hosted(); devices == 0 {
		return nil
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gatewayGCPercent)
	}
	c := virtual.Config{Users: p.config.Identity.Users()}
	if people := p.config.People; people.Part.Of > 0 { // one part of a test that several machines share stores only its own offline users
		from, to := people.Absent()
		c.Users = slices.Concat(c.Users[:people.Config.Users], c.Users[from:to])
	}
	dir, err := p.workDir(o.Data)
	if err != nil {
		return err
	}
	c.Dir = filepath.Join(dir, "gateway")
	p.gatewayDir = c.Dir
	join := serve.ClusterFlags{Roles: []string{"gateway"}}
	if p.fleet != nil {
		err = joinOwn(ctx, p.fleet.Nodes[0].Admin, filepath.Join(dir, "secrets", "gateway"), &join)
	} else {
		err = o.joinRunning(ctx, &join)
	}
	if err != nil {
		return err
	}
	cluster, err := join.Config(ctx)
	if err != nil {
		return err
	}
	c.Cluster = *cluster // not nil, because Join is set
	if p.log, err = os.Create(filepath.Join(dir, "gateway.log")); err != nil {
		return err
	}
	c.Log = slog.New(slog.NewTextHandler(p.log, nil))
	if p.config.Virtual, err = virtual.Start(ctx, c); err != nil {
		return fmt.Errorf("%w (log: %s)", err, p.log.Name())
	}
	return nil
}

// store fills the cluster with the users who never log in.
func (p *prepared) store(ctx context.Context, out io.Writer) error {
	c := p.config.People.Config
	if c.Stored <= c.Users || p.config.Virtual == nil {
		return nil
	}
	from, to := p.config.People.Absent()
	err := p.config.Virtual.Store(ctx, c.Users, func(done int) {
		_, _ = fmt.Fprintf(out, "storing     %d of %d people who do not come\n", done, to-from)
	})
	if err != nil {
		return err
	}
	return p.awaitPassivation(ctx, out)
}

const (
	// passivationTime is the longest wait for the nodes to evict idle users from memory.
	passivationTime = 3 * time.Minute
	// fewActors is the number of active actors below which evicting them no longer disturbs a test.
	fewActors = 10_000
)

// awaitPassivation waits until the nodes have evicted the users that were just stored. Evicting very many users takes
// CPU time, which would slow down the logins.
func (p *prepared) awaitPassivation(ctx context.Context, out io.Writer) error {
	tick := time.NewTicker(2 * time.Second)
	defer tick.Stop()
	for until := time.Now().Add(passivationTime); time.Now().Before(until); {
		s, err := target.Scrape(ctx, p.config.Admins)
		switch {
		case err != nil:
			cli.Line(out, "storing     the people in the nodes' memory are %s: %v", report.NotMeasured, err)
		case s.Actors <= fewActors:
			return nil
		default:
			cli.Line(out, "storing     %.0f people are still in the nodes' memory", s.Actors)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

func joinOwn(ctx context.Context, admin, secrets string, c *serve.ClusterFlags) error {
	of, err := target.MembershipOf(ctx, admin)
	c.Join, c.Cluster, c.Secrets = []string{of.Gossip}, of.Cluster, secrets
	return err
}

// joinRunning fills c from the flags, and asks the first --admin for the values that are missing.
func (o *Options) joinRunning(ctx context.Context, c *serve.ClusterFlags) error {
	c.Join, c.Cluster, c.Secrets, c.GossipListen, c.PeerListen = o.Join, o.Cluster, o.Secrets, o.GossipListen, o.PeerListen
	if len(c.Join) == 0 {
		if len(o.Admin) == 0 {
			return fmt.Errorf("the scenario has virtual users, so a load gateway must join the cluster: give --join with the gossip address " +
				"of a node, or --admin, and --secrets beyond loopback addresses; without virtual users: population.virtual 0")
		}
		of, err := target.MembershipOf(ctx, o.Admin[0])
		if err != nil {
			return err
		}
		c.Join = []string{of.Gossip}
		if c.Cluster == "" {
			c.Cluster = of.Cluster
		}
	}
	if c.Cluster == "" {
		c.Cluster = "rollcall"
	}
	return nil
}
