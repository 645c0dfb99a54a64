package commands

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"

	"rollcall/cmd/cli"
	"rollcall/cmd/serve"
	"rollcall/load/report"
	"rollcall/load/scenario"
	"rollcall/load/target"
)

// workerFlags holds the flags of loadtest worker. The coordinator sends everything else.
type workerFlags struct {
	Coordinator string   `arg:"" placeholder:"HOST:PORT" help:"Address of the load tester that was started with --workers."`
	SecretFile  string   `default:"loadtest.secret" placeholder:"FILE" help:"File with the coordinator's secret."`
	Name        string   `help:"Name of this worker in the report. Default: the host's."`
	Target      []string `placeholder:"URL" help:"Public URL of a node as this machine reaches it. Default: the coordinator's."`
	Sources     []string `placeholder:"ADDRESS" help:"Local addresses or prefixes to connect from, such as 10.0.0.5,10.0.1.0/28."`
	Force       bool     `help:"Run even if this machine lacks memory, descriptors or ports."`

	TokenCommand string   `name:"token-command" group:"Tokens, if the coordinator has no --issuer" placeholder:"CMD" help:"Shell command that reads 'tenant user' lines and prints an access token for each."`
	TokenFile    string   `group:"Tokens, if the coordinator has no --issuer" placeholder:"FILE" help:"File with an access token a line, one for each person of the whole test."`
	TokenURL     string   `name:"token-url" and:"clients" group:"Tokens, if the coordinator has no --issuer" placeholder:"URL" help:"Token endpoint for the client-credentials flow."`
	Clients      string   `and:"clients" group:"Tokens, if the coordinator has no --issuer" placeholder:"FILE" help:"With --token-url: file with a line for each person of the whole test."`
	Scope        []string `group:"Tokens, if the coordinator has no --issuer" help:"With --token-url: scopes to ask for."`

	Secrets      string `type:"existingdir" group:"Virtual users" placeholder:"DIR" help:"Certificates and gossip keys for the load gateway. Needed beyond loopback addresses."`
	GossipListen string `group:"Virtual users" placeholder:"HOST:PORT" help:"Gossip address of the load gateway. Default: a free port of the address that leads to the cluster."`
	PeerListen   string `group:"Virtual users" placeholder:"HOST:PORT" help:"Data port address of the load gateway. Default: a free port on the same host."`
}

// Run plays one part of the coordinator's test.
func (f *workerFlags) Run(ctx context.Context, out io.Writer) error {
	secret, err := readSecret(f.SecretFile, false)
	if err != nil {
		return err
	}
	host, _ := os.Hostname() // the coordinator adds the address
	var p plan
	w, test, err := attachWorker(ctx, WorkerConfig{
		Coordinator: f.Coordinator, Secret: secret, Name: cmp.Or(f.Name, host), Version: serve.Build().Version, Say: sayTo(out),
	}, &p)
	if err != nil {
		return err
	}
	cli.Line(out, "playing part %s of %s", w.Part, p.Name)
	o := f.options(p, w)
	outcome, ended := o.playPart(test, out, p)
	if ended != nil && (test.Err() == nil || ctx.Err() != nil) { // otherwise the coordinator has ended it
		w.Fail(ended)
	}
	ended = cmp.Or(ended, context.Cause(test)) // the test may have been stopped after this part's load
	if err := w.Finish(outcome); err != nil && outcome != nil {
		makePlain(outcome)
		return errors.Join(err, o.write(out, outcome))
	}
	return ended
}

func (f *workerFlags) options(p plan, w *Worker) *Options {
	o := &Options{
		Seed: p.Seed, Users: p.Users, Scale: p.Scale, LoginRate: p.LoginRate, Duration: p.Duration, Plain: true, Force: f.Force, SourceList: f.Sources,
		Files: Files{Report: defaultReport}, Parts: Parts{part: w.Part, worker: w},
		Remote: Remote{
			Target: p.Target, Issuer: p.Issuer, Audience: p.Audience, issuerKey: p.IssuerKey,
			TokenCommand: f.TokenCommand, TokenFile: f.TokenFile, TokenURL: f.TokenURL, Clients: f.Clients, Scope: f.Scope,
		},
		Hosting: Hosting{Join: p.Join, Cluster: p.Cluster, Secrets: f.Secrets, GossipListen: f.GossipListen, PeerListen: f.PeerListen},
	}
	if len(f.Target) > 0 {
		o.Target = f.Target
	}
	return o
}

// playPart is like carryOut for a worker. The outcome is nil if the part could not begin.
func (o *Options) playPart(ctx context.Context, out io.Writer, from plan) (*report.Outcome, error) {
	s, err := scenario.Parse(from.Name, []byte(from.Source))
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(o.adjust(s), o.readSources()); err != nil {
		return nil, err
	}
	p, err := o.setUpFor(ctx, out, s)
	if err != nil {
		return nil, err
	}
	p.config.Barrier = o.worker.Barrier
	r, outcome, ended := o.play(ctx, out, p)
	outcome.Environment.Machine = target.Describe()
	if err := p.close(ended != nil && ctx.Err() == nil); err != nil {
		outcome.Notes = append(outcome.Notes, "The load gateway has not stopped well: "+err.Error())
	}
	if ended == nil {
		cleanUp(ctx, out, r, nil)
	}
	return outcome, ended
}
