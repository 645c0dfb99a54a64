package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"rollcall/cmd/cli"
	"rollcall/cmd/node/adminapi"
	"rollcall/messages"
	"rollcall/node/admin"
)

// Keys holds the subcommands of the keys command.
type Keys struct {
	Create KeysCreate `cmd:"" help:"Create a key and print it. It cannot be shown again." example:"keys create time-clock --scope write --expires 365d"`
	List   KeysList   `cmd:"" suggest:"ls" help:"List the keys, with their last use." example:"keys list"`
	Revoke KeysRevoke `cmd:"" help:"Refuse a key on all nodes from now on, and close its connections." example:"keys revoke time-clock"`
}

// KeysCreate holds the flags of the keys create command.
type KeysCreate struct {
	Name             string `arg:"" help:"What the key is for, such as reception-display."`
	adminapi.Inquiry `embed:""`
	Scope            []string `required:"" placeholder:"SCOPE" help:"What the key may do: read (presence and the directory), wall (only what a wall display shows), write (anybody's presence), sources (calendars, calls, locations), changes (the feed), devices (whether to send a push), policy, directory (read it), scim, connector (all that rollcall connectors needs), or the name of an application's permission."`
	AllTenants       bool     `help:"Let the key act in every tenant. A request names its tenant in the header Rollcall-Tenant."`
	Expires          *string  `placeholder:"TIME" help:"When the key stops working: 90d, 2030-03-01, 'tomorrow 9:00'. Default: never."`
}

// Run creates a key. Standard output gets only the secret, so that a script can capture it.
func (c *KeysCreate) Run(ctx context.Context, out io.Writer) error {
	expires, err := timeParameter("--expires", c.Expires, false)
	if err != nil { // a date alone means the start of that day
		expires, err = timeParameter("--expires", new(*c.Expires+" 00:00"), false)
	}
	if err != nil {
		return err
	}
	p := adminapi.Parameters{"name": &c.Name, "scope": new(strings.Join(c.Scope, ",")), "expires": expires, "allTenants": new(strconv.FormatBool(c.AllTenants))}
	_, err = adminapi.Inquire(ctx, out, &c.Inquiry, http.MethodPost, "keys", p, func(w io.Writer, r *admin.KeyChangeReport) {
		cli.Line(w, "%s", r.Secret)
		tenant := "tenant " + r.Key.Tenant
		if c.AllTenants {
			tenant = "all tenants"
		}
		cli.Line(os.Stderr, "Created the key %q for %s, on %s. Copy it now: it cannot be shown again.",
			r.Key.Name, tenant, cli.Quantity(r.Nodes, "node"))
		cli.Line(os.Stderr, "Scopes: %s. Expires: %s.", strings.Join(r.Key.Scopes, " "), expiryCell(&r.Key))
		adminapi.PrintMissing(os.Stderr, r.Missing)
	})
	return err
}

func expiryCell(key *admin.KeyReport) string {
	if !key.Expires.IsZero() && key.Expires.Before(time.Now()) {
		return cli.Time(key.Expires) + " (expired)"
	}
	return cmp.Or(cli.Time(key.Expires), "never")
}

// KeysList holds the flags of the keys list command.
type KeysList struct {
	adminapi.Inquiry `embed:""`
	Personal         bool    `help:"List the keys that people have made for themselves, not those of operators."`
	User             *string `help:"List the personal keys of this user."`
	Revoked          bool    `help:"List the keys that were revoked in the last year."`
	Limit            int     `short:"n" placeholder:"N" help:"Rows to show. Default and maximum: 1000."`
}

// Run lists keys.
func (c *KeysList) Run(ctx context.Context, out io.Writer) error {
	p := adminapi.Parameters{
		"user": c.User, "personal": new(strconv.FormatBool(c.Personal)), "revoked": new(strconv.FormatBool(c.Revoked)), "limit": new(strconv.Itoa(c.Limit)),
	}
	_, err := adminapi.Inquire(ctx, out, &c.Inquiry, http.MethodGet, "keys", p, c.draw)
	return err
}

func (c *KeysList) draw(w io.Writer, r *admin.KeysReport) {
	cli.Row(w, cli.Quantity(r.Total, "key"))
	holder, end := "TENANT", "EXPIRES"
	if c.Personal || c.User != nil {
		holder = "USER"
	}
	if c.Revoked {
		end = "REVOKED"
	}
	if r.Total > 0 {
		cli.Row(w, "ID", "NAME", holder, "SCOPES", "CREATED", end, "LAST USED")
	}
	for _, key := range r.Keys {
		cli.Row(w, key.ID, key.Name, cmp.Or(key.UserName, cli.ShortUser(key.User), key.Tenant), strings.Join(key.Scopes, " "),
			cli.Time(key.Created), cmp.Or(cli.Time(key.Revoked), expiryCell(&key)), cmp.Or(cli.Time(key.LastUsed), "never"))
	}
	cli.LeftOut(w, len(r.Keys), r.Total)
}

// KeysRevoke holds the flags of the keys revoke command.
type KeysRevoke struct {
	Key              string `arg:"" help:"The key's name or id, or the key itself."`
	adminapi.Inquiry `embed:""`
	AllTenants       bool `help:"The name is that of a key for all tenants."`
}

// Run revokes a key. It fails if a node has not stored the change.
func (c *KeysRevoke) Run(ctx context.Context, out io.Writer) error {
	key := strings.TrimSpace(c.Key)
	if id, ok := messages.APIKeyID(key); ok {
		key = id // keeps the secret out of the URL
	}
	p := adminapi.Parameters{"key": &key, "allTenants": new(strconv.FormatBool(c.AllTenants))}
	r, err := adminapi.Inquire(ctx, out, &c.Inquiry, http.MethodDelete, "keys", p, func(w io.Writer, r *admin.KeyChangeReport) {
		if r.Nodes > 0 {
			cli.Line(w, "The key %q (%s) is revoked on %s; %s closed.",
				r.Key.Name, r.Key.ID, cli.Quantity(r.Nodes, "node"), cli.Quantity(r.Closed, "connection"))
		}
		adminapi.PrintMissing(w, r.Missing)
	})
	switch {
	case err != nil:
		return err
	case r.Nodes == 0:
		return errors.New("no node has confirmed this: run the command again")
	case len(r.Missing) > 0:
		return fmt.Errorf("%s did not confirm this: a node learns it when it is back", cli.Quantity(len(r.Missing), "node"))
	}
	return nil
}
