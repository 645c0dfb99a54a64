package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"

	"rollcall/actors"
	"rollcall/gateway"
)

// Revoke are the flags of node revoke.
type Revoke struct {
	User         *string `arg:"" optional:"" help:"Whose tokens: a GUID, or the name in the user's tokens."`
	Inquiry      `embed:""`
	Application  *string `placeholder:"ID" help:"In place of a user: this application's tokens, also those that it has for users."`
	From         *string `placeholder:"TIME" help:"Begin later, as 2026-03-01T17:00:00+01:00."`
	IssuedBefore *string `placeholder:"TIME" help:"Refuse only tokens issued before this time, or before now: a new sign-in works."`
	Reason       *string `placeholder:"TEXT" help:"Shown in the list and the log, not to clients."`
	Lift         bool    `xor:"action" help:"Accept the tokens again."`
	List         bool    `xor:"action" help:"List the revocations."`
}

// Run fails if a node has not stored the change.
func (v *Revoke) Run(ctx context.Context) error {
	p := parameters{"user": v.User, "application": v.Application, "from": v.From, "issuedBefore": v.IssuedBefore, "reason": v.Reason}
	if v.List {
		p["limit"] = new(strconv.Itoa(actors.MaxRevocations))
		_, err := inquire(ctx, &v.Inquiry, http.MethodGet, "revocations", p, drawRevocations)
		return err
	}
	method := http.MethodPut
	if v.Lift {
		method = http.MethodDelete
	}
	r, err := inquire(ctx, &v.Inquiry, method, "revocations", p, v.draw)
	switch {
	case err != nil:
		return err
	case r.Nodes == 0:
		return errors.New("no node has confirmed this: run the command again")
	case len(r.Missing) > 0:
		return errors.New("not all nodes have confirmed this: the others learn it when they are back, or upgraded")
	}
	return nil
}

func (v *Revoke) draw(w io.Writer, r *gateway.RevokeReport) {
	x := &r.Revocation
	whose := cmp.Or(memberLabel(x.Name, shortUser(x.User)), "application "+x.Application)
	if v.Lift {
		writeLine(w, "The revocation of %s is lifted on %s.", whose, quantity(r.Nodes, "node"))
	} else {
		writeLine(w, "Tokens of %s are refused from %s on: %s.", whose, timeCell(x.From), revokedTokens(x))
		writeLine(w, "Stored on %s; %s closed.", quantity(r.Nodes, "node"), quantity(r.Closed, "connection"))
	}
	printMissing(w, r.Missing)
}

func revokedTokens(r *gateway.RevocationReport) string {
	if r.IssuedBefore.IsZero() {
		return "all, until lifted"
	}
	return "those issued before " + timeCell(r.IssuedBefore)
}

func drawRevocations(w io.Writer, r *gateway.RevocationsReport) {
	writeRow(w, quantity(r.Total, "revocation"))
	if r.Total > 0 {
		writeRow(w, "TENANT", "USER", "NAME", "APPLICATION", "FROM", "TOKENS", "REASON")
	}
	for _, x := range r.Revocations {
		writeRow(w, x.Tenant, shortUser(x.User), x.Name, x.Application, timeCell(x.From), revokedTokens(&x), x.Reason)
	}
	printMissing(w, r.Missing)
}
