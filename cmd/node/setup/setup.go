// Package setup implements the commands that write the configuration of a node.
//
//	setup:  address, HTTPS ─▶ provider, client ─▶ test sign-in ─▶ user claim ─▶ check ─▶ write
//	        or, for own tokens: secret or keys ─▶ tenant claim ─▶ origin ─▶ check ─▶ write
//	invite: the first time, create secrets ─▶ check ─▶ write ─▶ restart; then record an invitation
//	join:   preview ─▶ check clock, settings and ports ─▶ redeem ─▶ create secrets ─▶ check ─▶ write ─▶ start
//
// It owns the questions and the providers' recipes. It never opens a store, and setup never starts or stops a service.
// A command takes effect in one step, when it replaces the configuration. Wherever it fails or is killed, the node can
// start, and the same command can be repeated.
package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"rollcall/cmd/serve"
	"rollcall/persistence/table/userids"
)

// packageFile is the configuration file of the packaged service.
const packageFile = "/etc/rollcall/rollcall.yaml"

// Command holds the flags of the setup command. The answers to its questions are kept in the same fields.
type Command struct {
	Config string `default:"/etc/rollcall/rollcall.yaml" env:"ROLLCALL_CONFIG" placeholder:"FILE" help:"Configuration file to write. Secrets are put beside it."`
	Yes    bool   `help:"Ask nothing: take the flags, then the present settings, then the proposals. The default without a terminal."`

	Address       string `placeholder:"URL" help:"Address at which people open Rollcall, as presence.example.com."`
	HTTPS         string `name:"https" placeholder:"HOW" help:"auto gets a certificate and agrees to its authority's terms, files uses your own, and proxy leaves HTTPS to a reverse proxy."`
	ACMEEmail     string `name:"acme-email" placeholder:"ADDRESS" help:"With auto: contact address for the authority."`
	ACMEDirectory string `name:"acme-directory" placeholder:"URL" help:"With auto: the authority's ACME directory. Default: Let's Encrypt."`
	ACMECAFile    string `name:"acme-ca-file" placeholder:"FILE" help:"With auto: roots in PEM to trust at --acme-directory. The file is copied."`
	TLSCert       string `name:"tls-cert" placeholder:"FILE" help:"With files: certificate chain in PEM. It is copied."`
	TLSKey        string `name:"tls-key" placeholder:"FILE" help:"With files: private key in PEM. It is copied."`
	TrustedProxy  string `name:"trusted-proxy" placeholder:"CIDR" help:"With proxy: its addresses or networks. Default: this machine."`
	Listen        string `placeholder:"HOST:PORT" help:"Where the node listens. Default: the port of --address, or 8080 behind a proxy."`
	AdminListen   string `placeholder:"HOST:PORT" help:"Where the node serves the admin page. Default: port 8081."`

	Provider         string `placeholder:"NAME" help:"entra, google, keycloak, okta, auth0, zitadel, dex, gitlab, cognito, adfs, duende, authelia, authentik or other; own if your backend signs the tokens. Default: what the other flags suggest."`
	Issuer           string `placeholder:"URL" help:"The provider's issuer."`
	ClientID         string `name:"client-id" placeholder:"ID" help:"Id of the client that you have registered there."`
	ClientSecretFile string `placeholder:"FILE" help:"File with that client's secret. It is copied."`
	Members          string `placeholder:"NAME" help:"Who may enter: a mail domain or all. At Entra no-guests or all, at Google the Workspace domain, and at GitLab a group's path. Default: no-guests, or all where strangers cannot register."`
	SignIn           bool   `default:"true" negatable:"" help:"Wait for a test sign-in in a browser."`
	UserClaim        string `placeholder:"CLAIM" help:"Claim that names the user. Default: the present one, or a proposal from the test sign-in."`
	NewUserIDs       bool   `name:"new-user-ids" help:"Allow another issuer or user claim on a node that has run, although its users may get new ids."`

	TokenSecretFile string `name:"token-secret-file" placeholder:"FILE" help:"With own: secrets with which your backend signs. The file is copied. Default: a new secret, unless there is --token-key."`
	TokenKey        string `name:"token-key" placeholder:"FILE" help:"With own: your backend's public keys, in PEM or as a JWKS. The file is copied."`
	TenantClaim     string `name:"tenant-claim" placeholder:"CLAIM" help:"With own: claim that names the customer, or none. Default: the present one, or none."`
	Origin          string `placeholder:"URL" help:"With own: addresses of your web apps, separated by commas, or none. Default: the present ones."`
}

// setup is the state of one run.
type setup struct {
	Command
	*dialog

	draft       *draft
	old         *serve.Flags   // the settings before this run
	oldIDs      userids.Scheme // how users have got their ids so far; zero for a new node
	site        *site          // nil if a running node has the port
	adminListen string         // the address of the admin listener in the draft
	provider    provider
	secret      string // a new secret of the client, or "" to keep the present one
	signing     string // the answer to how the backend signs; "" if that was not asked
}

// Run asks, checks and writes.
func (c *Command) Run(ctx context.Context, in io.Reader, out io.Writer) (err error) {
	s := &setup{Command: *c, dialog: newDialog(ctx, in, out, c.Yes)}
	if s.draft, err = newDraft(c.Config); err != nil {
		return err
	}
	defer s.draft.close()
	defer s.closeSite()
	token, err := s.prepare()
	if ctx.Err() != nil {
		err = errStopped
	}
	if err == nil {
		err = s.draft.write()
	}
	if errors.As(err, new(*os.LinkError)) { // some files may have been renamed into place
		return err
	} else if err != nil {
		return fmt.Errorf("%w\nThe configuration is unchanged", err)
	}
	s.showNextSteps(token)
	return nil
}

// prepare fills the draft and has it confirmed. It returns the admin token if it has created one.
func (s *setup) prepare() (token string, err error) {
	if err := s.readPresent(); err != nil {
		return "", err
	}
	if s.interactive {
		s.say("This writes %s, after showing you the changes.\nEnter takes the answer in [brackets], and Ctrl-C stops.\n", s.draft.path)
	}
	if err := s.retryEach(s.askSite, s.askProvider); err != nil {
		return "", err
	}
	steps := []func() error{s.askIssuer, s.askSignIn}
	if s.Provider == ownBackend.name {
		steps = []func() error{s.askSigning, s.askOwnIDs, s.askOrigin}
	}
	if err := s.retryEach(steps...); err != nil {
		return "", err
	}
	return s.addAdminToken(), s.review()
}

func (s *setup) readPresent() (err error) {
	if s.old, err = s.draft.load(); err != nil {
		return err
	}
	if len(s.old.Issuer) > 1 {
		return fmt.Errorf("%s has several issuers, and setup handles only one: edit the file by hand", s.draft.path)
	}
	if !s.configured() && !s.draft.has("data") {
		s.old.Data = filepath.Join(s.draft.workDir(), "data")
		s.draft.set("data", s.old.Data)
	}
	s.oldIDs, err = presentScheme(s.old)
	return err
}

// configured reports whether a node may have run with the present file. The package's file is not enough for that.
func (s *setup) configured() bool {
	return len(s.old.Issuer) > 0 || hasOwnTokens(s.old.TokenKey, s.old.TokenSecretFile)
}

func (s *setup) retryEach(steps ...func() error) error {
	for _, step := range steps {
		if err := s.retry(step); err != nil {
			return err
		}
	}
	return nil
}

// retry runs a step that asks something. In a terminal it shows a failure, undoes the step's changes and runs it again.
func (s *setup) retry(step func() error) error {
	for {
		undo := s.draft.checkpoint()
		err := step()
		if err == nil || !s.interactive || errors.Is(err, errStopped) || s.ctx.Err() != nil {
			return err
		}
		undo()
		s.say("\n! %v\nTry again. Enter takes the answer in [brackets], and Ctrl-C stops.\n", err)
	}
}

// review checks the draft as a starting node would, and shows its changes.
func (s *setup) review() error {
	next, err := s.draft.load()
	if err != nil {
		return err
	}
	if err := next.Verify(s.ctx); err != nil {
		return err
	}
	for _, warning := range next.Warnings() {
		if !isPortWarning(warning) { // askSite has shown it
			s.say("! %s", warning)
		}
	}
	changes := s.draft.summary()
	if len(changes) == 0 {
		s.say("\n%s needs no change.", s.draft.path)
		return nil
	}
	s.say("\nChanges to %s:\n  %s", s.draft.path, strings.Join(changes, "\n  "))
	if !s.confirm("Write them?", true) {
		return errStopped
	}
	return nil
}

func (s *setup) showNextSteps(token string) {
	start := "sudo systemctl enable --now rollcall"
	switch {
	case s.draft.path != packageFile:
		start = "rollcall serve --config " + s.draft.path
	case s.site == nil || exists(s.old.Data) && s.configured():
		start = "sudo systemctl restart rollcall"
	}
	s.say("\nRollcall is set up. Start it with these settings:\n\n  %s\n", start)
	if s.Provider == ownBackend.name {
		s.say("For clients:    %s", s.Address)
	} else {
		s.say("For everybody:  %s/", s.Address)
	}
	if s.adminListen != "" {
		s.say("Admin page:     %s/", s.adminURL())
		s.say("Admin token:    %s", cmp.Or(token, "as before"))
		s.say("\nThe token is kept in %s.", s.adminTokenFile())
		if loopback(s.adminListen) {
			s.say("To open the admin page on your own computer, run there: ssh -L %[1]s:%[1]s %s", s.adminListen, hostOf(s.Address))
		} else {
			s.say("Open the admin page's port to administrators only: its metrics need no token.")
		}
	}
	if s.Provider == ownBackend.name {
		s.showSigning()
	}
	s.say("\nSetup does not turn on daily backups. For that, see /usr/share/doc/rollcall/docs/backup.md.")
}
