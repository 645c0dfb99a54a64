package serve

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/alecthomas/kong"

	"rollcall/cmd/cli"
	"rollcall/gateway/front"
	"rollcall/internal/logging"
	"rollcall/node/admin"
	"rollcall/node/heap"
	"rollcall/persistence/kv"
)

// Flags holds the settings of the serve command.
type Flags struct {
	ConfigFile     string `name:"config" placeholder:"FILE" help:"YAML file of settings, named as these flags. Variables such as ROLLCALL_ADMIN_LISTEN override it, and flags override both."`
	Name           string `help:"Name of the node in logs, metrics and commands. Default: the host's."`
	AdminTokenFile string `placeholder:"FILE" help:"File of admin tokens, one per line: TOKEN, or NAME ROLE TOKEN with the role read, helpdesk or full. Every caller of --admin-listen needs one, except for metrics and probes, and commands that root or the node's user runs on its machine."`

	Listen         string   `default:"127.0.0.1:8080" help:"Address that clients connect to."`
	AdminListen    string   `default:"127.0.0.1:8081" help:"Address of metrics, profiles and administration; keep it private. Empty: none."`
	Data           string   `default:"./data" help:"Directory of the store."`
	Dev            bool     `help:"Development mode: demo users, and tokens for everybody who asks. The default on a loopback address without --issuer and without settings for tokens or proxies."`
	Issuer         []string `group:"Tokens" help:"URL of an OpenID Connect issuer whose tokens are accepted."`
	Audience       string   `kong:"-"` // added to Audiences; for programs that fill in Flags themselves
	PublicURL      string   `name:"public-url" help:"URL under which clients reach the node. Default: the listening address."`
	Origin         []string `help:"Origin of pages, other than the node's own, that may use the node, as https://app.example.com, or https://*.example.com for all subdomains."`
	NotifyHost     []string `name:"notify-host" sep:"none" placeholder:"HOST" help:"Host that may receive webhook calls even though its addresses are not public. Repeatable."`
	MaxSockets     int      `help:"Sockets and event streams in total. Default: one for each 64 KiB of memory, and at least 15,000."`
	PerAddress     int      `name:"max-sockets-per-address" default:"200" help:"Connections of one source address; behind a proxy see --trusted-proxy."`
	Handshakes     int      `name:"max-handshakes" help:"New sockets a second. Default: 1,000 for each CPU, and fewer while the cluster is busy."`
	AppReads       int      `name:"max-app-reads" help:"Users whose presence one application may read in a second, in one tenant and at one node. Default: 65,000."`
	TLSCert        string   `type:"existingfile" help:"Certificate chain in PEM; with --tls-key the public address speaks TLS."`
	TLSKey         string   `type:"existingfile" help:"Private key in PEM."`
	RedirectListen string   `placeholder:"HOST:PORT" help:"Address at which plain HTTP is redirected to the public URL, as :80. Default: none."`
	AdminTLSCert   string   `name:"admin-tls-cert" type:"existingfile" help:"Certificate chain in PEM; with --admin-tls-key, --admin-listen requires TLS from other machines."`
	AdminTLSKey    string   `name:"admin-tls-key" type:"existingfile" help:"Private key of --admin-tls-cert in PEM."`
	DevKey         string   `name:"dev-key" placeholder:"FILE" help:"Key of the development mode's tokens; nodes of a cluster that share it accept each other's. Default: a file next to the data directory, shared by a cluster's nodes there."`
	Log            string   `enum:"text,json" default:"text" help:"Form of the log: text or json."`
	Fsync          bool     `default:"true" negatable:"" help:"Sync every group of commits to disk before answering. Without it, commits survive a crash of the process, not of the machine."`
	Ack            string   `default:"2" enum:"1,2,all" help:"Nodes that must have stored a change before it is answered: 1, 2 or all that hold the user. Fewer if fewer nodes are available."`
	MinCopies      int      `default:"1" help:"Minimum number of a user's replicas that must be available, or changes are refused (503 min_copies): 1 to 3."`
	ResetData      bool     `name:"reset-data" help:"Move the data directory aside, whether or not its store is damaged, and start with an empty one. Give it for one start only."`
	AcceptUserIDs  string   `name:"accept-user-ids" placeholder:"CODE" help:"Accept settings that give the stored users new ids. The error that refuses such a change contains the code."`

	FeedRetention time.Duration `default:"72h" help:"The longest time for which the change feed keeps a change, from 10m to 672h. A tenant with a shorter history gets that. Give all nodes the same time."`
	PingAfter     time.Duration `default:"5s" help:"Silence after which an active client pings its node, from 1s to 15s, and 5s less than the grace period at most. It leaves a hung node 3 s later. A longer time costs the node less."`

	ACME          bool   `name:"acme" group:"Automatic HTTPS" help:"Obtain and renew a certificate for the host of --public-url, and agree to the authority's terms. The authority must reach this node, and no other, on port 443 of that host."`
	ACMEEmail     string `name:"acme-email" group:"Automatic HTTPS" placeholder:"ADDRESS" help:"Mail address for a new account at the authority."`
	ACMEDirectory string `name:"acme-directory" group:"Automatic HTTPS" placeholder:"URL" help:"ACME directory of the authority. Default: that of Let's Encrypt."`
	ACMECAFile    string `name:"acme-ca-file" group:"Automatic HTTPS" placeholder:"FILE" help:"Roots in PEM to trust at --acme-directory. Default: the machine's."`
	ACMECache     string `name:"acme-cache" group:"Automatic HTTPS" placeholder:"DIR" help:"Folder of the account's key and the certificate. Default: --data with .acme appended."`

	LogFlags     `embed:""`
	TraceFlags   `embed:""`
	ownFlags     `embed:"" group:"Tokens"`
	IssuerFlags  `embed:"" group:"Tokens"`
	TenantFlags  `embed:"" group:"Tenants"`
	PageFlags    `embed:"" group:"Page"`
	ProxyFlags   `embed:"" group:"Proxies"`
	LDAPFlags    `embed:"" group:"LDAP"`
	ClusterFlags `embed:"" group:"Cluster"`

	input    cli.Input        // kept for reloads
	settings cli.Settings     // the fields above, with their sources
	mistakes error            // errors from reading the settings
	hangups  <-chan os.Signal // receives SIGHUP; nil disables reloading by signal
}

// Run serves until ctx ends (on SIGTERM or SIGINT), the node has been drained, or it fails.
func (s *Flags) Run(ctx context.Context) (err error) {
	defer func() { err = logFailure(s.Log, os.Stderr, err) }()
	s.hangups = hangups()
	m, err := Start(ctx, s, os.Stderr)
	if err != nil {
		return err
	}
	slog.SetDefault(m.log.Logger) // libraries that use the default logger must log in the same format
	m.logStart()
	if !m.log.json {
		m.announce(os.Stdout)
	}
	var adapting sync.WaitGroup
	defer adapting.Wait()
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	adapting.Go(func() {
		defer logging.NewPanics(m.log.Logger, nil, nil).One("the garbage collector's headroom")
		heap.AdaptHeadroom(running)
	})
	adapting.Go(func() {
		defer logging.NewPanics(m.log.Logger, nil, nil).One("the use of huge pages")
		heap.UseHugePages(running)
	})
	return m.wait(ctx)
}

// wait blocks until the node has stopped. When ctx ends, a node that is set to drain hands over its users and clients
// first.
func (m *Main) wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		if !m.drains {
			return m.Close()
		}
		m.node.BeginDrain()
	case <-m.node.Drained():
	case err := <-m.Failed:
		return m.closeAfterFailure(err)
	}
	select {
	case <-m.node.Drained():
		_, err := m.node.Drain(context.Background(), nil) // the drain is over; this only fetches its result
		return errors.Join(err, m.closeDrained())
	case err := <-m.Failed:
		return m.closeAfterFailure(err)
	}
}

// Time limits for closing a failed node. Its clean-up may hang, and the process must exit anyway. After a storage
// failure there is little to do. After a panic, the node notifies its peers and finishes the accepted requests.
const (
	closeFailedAfter   = 500 * time.Millisecond
	closePanickedAfter = 5 * time.Second
)

func (m *Main) closeAfterFailure(err error) error {
	after := closePanickedAfter
	if errors.Is(err, kv.ErrFailed) {
		after = closeFailedAfter
	}
	done := make(chan struct{})
	go func() { // if Close hangs, this goroutine ends with the process
		_ = m.Close() // the caller reports the original failure
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(after):
	}
	return err
}

// AfterApply is called by kong. It merges the configuration file and the environment into the flags. A command that
// embeds Flags gets no error here and must call Err or Verify.
func (s *Flags) AfterApply(k *kong.Context) error {
	*s = *load(cli.Input{Flags: cli.GivenFlags(k), Environ: os.Environ()})
	if command := k.Selected(); command != nil && command.Target.Type() != reflect.TypeFor[Flags]() {
		return nil
	}
	if s.mistakes != nil { // Start will not run, so report the remaining errors here too
		return s.Verify(context.Background())
	}
	return nil
}

func load(in cli.Input) *Flags {
	s := &Flags{input: in}
	s.settings, s.mistakes = cli.LoadSettings(s, in)
	return s
}

// Err returns the errors from reading the settings. Verify includes them.
func (s *Flags) Err() error { return s.mistakes }

// ReadFile loads the flags again, as if --config had named path.
func (s *Flags) ReadFile(path string) error {
	s.input.Flags[cli.FileFlag] = path
	*s = *load(s.input)
	return s.mistakes
}

// Settings lists the values with their sources, without secrets.
func (s *Flags) Settings() []admin.SettingReport { return report(s.settings, s.implicitDev()) }

// report converts the settings for display. It shows an implicit development mode as dev: true, so that the output
// works as a configuration file.
func report(all cli.Settings, implicitDev bool) []admin.SettingReport {
	list := make([]admin.SettingReport, len(all))
	for i, s := range all {
		list[i] = admin.SettingReport{Name: s.Name, Value: s.Shown(), Source: s.Source}
		if s.Name == "dev" && implicitDev {
			list[i].Value = true
		}
	}
	return list
}

// ProxyFlags describes the reverse proxies in front of the node.
type ProxyFlags struct {
	TrustedProxy  []string `name:"trusted-proxy" placeholder:"CIDR" help:"Address or network of a reverse proxy whose X-Forwarded-For and Forwarded headers are trusted. Repeatable."`
	ProxyProtocol bool     `name:"proxy-protocol" help:"Read the PROXY protocol, version 1 or 2, on connections of trusted proxies."`
}

func (p *ProxyFlags) proxies() (front.Proxies, error) {
	proxies, err := front.ParseProxies(p.TrustedProxy)
	if err != nil {
		return nil, fmt.Errorf("--trusted-proxy: %w", err)
	}
	if p.ProxyProtocol && len(proxies) == 0 {
		return nil, errors.New("--proxy-protocol needs --trusted-proxy: else every client could name its own address")
	}
	return proxies, nil
}

// notifyHosts returns the values of --notify-host, split at commas and spaces.
func (s *Flags) notifyHosts() []string {
	return strings.FieldsFunc(strings.Join(s.NotifyHost, ","), func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// notifyWarnings warns of --notify-host values that can match no host. A port or path is not simply stripped, because
// that would allow the whole host.
func (s *Flags) notifyWarnings() (warnings []string) {
	for _, host := range s.notifyHosts() {
		if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err != nil && (strings.ContainsAny(host, ":/*@?") || host[0] == '.') {
			warnings = append(warnings, fmt.Sprintf("--notify-host %q allows nothing: name each host by itself, as hooks.internal or 10.0.0.7, "+
				"without a scheme, port, network or wildcard", cli.Setting{Value: host}.Shown()))
		}
	}
	return warnings
}
