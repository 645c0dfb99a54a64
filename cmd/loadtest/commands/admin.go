package commands

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"rollcall/cmd/cli"
	"rollcall/cmd/serve"
	"rollcall/internal/files"
	"rollcall/load/report"
	"rollcall/load/run"
	"rollcall/load/target"
	"rollcall/load/virtual"
	"rollcall/node/adminclient"
	"rollcall/node/roles"
)

// withAccess returns a context with the authority and the token for the admin listeners.
func (r *Remote) withAccess(ctx context.Context) (context.Context, error) {
	if len(r.Admin) == 0 {
		return ctx, nil
	}
	access := adminclient.Access{Token: strings.TrimSpace(os.Getenv("ROLLCALL_ADMIN_TOKEN"))}
	tokens, err := serve.ReadAdminTokens(r.AdminTokenFile)
	if len(tokens) > 0 {
		first, _ := roles.Parse(tokens[0]) // ReadAdminTokens has checked it
		access.Token = first.Secret
	}
	if r.AdminCAFile != "" && err == nil {
		access.TLS, err = trusting(r.AdminCAFile)
	}
	r.adminToken = access.Token
	return adminclient.NewContext(ctx, access), err
}

func trusting(file string) (*tls.Config, error) {
	text, err := files.ReadText(file)
	c := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool()}
	if err == nil && !c.RootCAs.AppendCertsFromPEM(text) {
		err = fmt.Errorf("%s holds no certificate in PEM", file)
	}
	if err != nil {
		return nil, fmt.Errorf("--admin-ca-file: %w", err)
	}
	return c, nil
}

// findMembers makes a run measure every member of the cluster.
func (r *Remote) findMembers(ctx context.Context, c *run.Config) (err error) {
	r.members, err = findMembers(ctx, r.Admin)
	if _, untrusted := errors.AsType[x509.UnknownAuthorityError](err); untrusted {
		err = fmt.Errorf("%w; name its authority with --admin-ca-file or ROLLCALL_ADMIN_CA_FILE", err)
	}
	if err != nil {
		return fmt.Errorf("--admin: %w", err)
	}
	for _, m := range r.members {
		c.Admins = append(c.Admins, m.Admin)
	}
	for i, reading := range target.NewMeter(c.Admins, nil).Read(ctx, askTime) {
		r.members[i].Problem = reading.Err
	}
	c.AdminToken = r.adminToken
	return nil
}

// unmeasured returns a sentence about the members whose metrics cannot be read, or "" if there are none.
func (r *Remote) unmeasured() string {
	var names []string
	var cause error
	for _, m := range r.members {
		if m.Problem != nil {
			names, cause = append(names, m.Name), cmp.Or(cause, m.Problem)
		}
	}
	if cause == nil {
		return ""
	}
	return fmt.Sprintf("%d of the %d members cannot be measured (%s), so the nodes' totals are left out. "+
		"The cause is %v.", len(names), len(r.members), strings.Join(names, ", "), cause)
}

func (r *Remote) warnOfUnmeasured(out io.Writer) {
	if text := r.unmeasured(); text != "" {
		cli.Line(out, "! %s", text)
	}
}

// describeMembers gives the members in an outcome their names, and notes what the measurement has missed.
func (r *Remote) describeMembers(ctx context.Context, o *report.Outcome) {
	if len(r.members) == 0 {
		return
	}
	for i := range o.Members {
		o.Members[i].Name = r.members[i].Name
		if o.Members[i].Measured { // only the reading before the test may have failed
			r.members[i].Problem = nil
		}
	}
	slices.SortStableFunc(o.Members, func(a, b report.Member) int { return cmp.Compare(a.Name, b.Name) })
	if text := r.unmeasured(); text != "" {
		o.Notes = append(o.Notes, text)
	}
	now, _ := findMembers(ctx, r.Admin[:1]) // if that node is gone, another note says so
	for _, m := range now {
		if !slices.ContainsFunc(r.members, func(known clusterMember) bool { return known.ID == m.ID }) {
			o.Notes = append(o.Notes, fmt.Sprintf("The member %s has joined during the test, and is missing from the nodes' figures.", m.Name))
		}
	}
}

// forgetLoadGateways removes the test's own gateways from the cluster's list of members.
func (r *Remote) forgetLoadGateways(ctx context.Context, out io.Writer) {
	err := errors.New("there is no --admin")
	if len(r.Admin) > 0 {
		err = forgetLoadGateways(ctx, r.Admin[0])
	}
	if err != nil {
		cli.Line(out, "  The cluster still lists the load gateway (%v). Before a purge, run \"rollcall forget %s\".", err, virtual.NodeName)
	}
}
