package run

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	sdk "rollcall/client"
	"rollcall/load/identity"
	"rollcall/load/socket"
	"rollcall/messages"
	"rollcall/presence"
)

// TryLogin logs one device in and out, and returns the user ID that the node derives from the token. An error names the
// node and its reason, and suggests a fix.
func TryLogin(ctx context.Context, to socket.Target, token string) (user string, err error) {
	limited, cancel := context.WithTimeout(ctx, gatherTime)
	defer cancel()
	_ = persist(limited, func() error { // keep the node's last error, which is more useful than the timeout
		user, err = visit(ctx, to, token, "load-try-"+rand.Text()[:8])
		return err
	})
	if err != nil {
		return "", fmt.Errorf("%s refuses a first login with %s: %w\n  %s", to.URL, code(err), err, advice(err, token))
	}
	if (presence.UserID{MRI: user}).Application() {
		return "", fmt.Errorf("%s takes the first token for that of an application, %s, which cannot be somebody's device\n"+
			"  Use tokens of test accounts: --token-file, or 'id secret account password' in --clients", to.URL, user)
	}
	return user, nil
}

// Whose returns the user whom a node takes a token for.
func Whose(ctx context.Context, by *http.Client, to socket.Target, token string) (identity.User, error) {
	var me sdk.Me
	api, err := sdk.NewAPI(sdk.Config{Server: to.URL, Token: sdk.StaticToken(token), HTTP: by})
	if err == nil {
		me, err = api.Me(ctx)
	}
	if err == nil {
		return identity.User{Tenant: me.Tenant, MRI: me.User}, nil
	}
	if _, refused := TryLogin(ctx, to, token); refused != nil { // it knows what to advise
		return identity.User{}, refused
	}
	return identity.User{}, fmt.Errorf("%s/v1/me does not say whose token it is: %w", to.URL, err)
}

func advice(err error, token string) string {
	var refused *socket.Refused
	var told *messages.Error
	switch c := code(err); {
	case c == "token_expired":
		return "Get new tokens, and compare the clocks of this machine and the node."
	case c == "token_invalid" || c == "closed_4401":
		return "The node does not accept the token, which is " + identity.Describe(token) +
			". Its --issuer and --audience must name these; with loadtest issuer, give the node's --audience here, and the issuer's key as --issuer-key."
	case retryAfter(err) > 0 || retryable[c]:
		return "The node has no room just now: try again, or raise its limits of connections."
	case errors.As(err, &told) || c == "closed_4403":
		return "Tokens must be of people, not of applications, of a tenant that the node serves, with Presence.Read.All and Presence.ReadWrite."
	case errors.As(err, &refused):
		return "--target must be a node's public address, and a proxy before it must pass WebSockets."
	}
	return "Check the address, its certificate, and the node's log."
}

// visit connects an endpoint and signs it out, which deletes its watch list.
func visit(ctx context.Context, to socket.Target, token, endpoint string) (user string, err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	conn, err := socket.Dial(ctx, to, netip.Addr{})
	if err != nil {
		return "", err
	}
	w := &socketTransport{conn: conn}
	defer w.close()
	defer context.AfterFunc(ctx, conn.Silence)()
	w.send(&messages.ClientFrame{Frame: &messages.ClientFrame_Hello{Hello: &messages.Hello{Token: token, Endpoint: endpoint, Device: "Web"}}})
	for {
		m, err := conn.Read()
		if err != nil {
			return "", err
		}
		_, isBatch, f, err := socket.Decode(m)
		switch {
		case err != nil:
			return "", err
		case isBatch:
		case f.GetError() != nil:
			e := f.GetError()
			return "", &messages.Error{Code: e.Code, Text: e.Text, RetryAfter: time.Duration(e.RetryAfterMs) * time.Millisecond}
		case f.GetWelcome() != nil:
			user = f.GetWelcome().User
			w.bye()
		case f.Id == byeID:
			return user, nil
		}
	}
}
