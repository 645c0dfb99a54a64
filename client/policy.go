package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"rollcall/presence"
)

// Policy holds the settings that a tenant's administrator controls. See docs/concepts.md for details.
type Policy struct {
	Version        presence.Version    // set by the node
	Org            string              // the name in endpoint URLs
	Federation     presence.Federation // whether Tenants is an allow list, a block list or unused
	Tenants        []string            // the GUIDs of the tenants that Federation allows or blocks
	PrivacyMode    bool                // nobody outside the tenant sees its users
	LastSeen       bool                // whether others see Presence.LastActive
	OptIn          bool                // only users who have agreed are shown
	MutualHiding   bool                // a user who appears offline, or has not agreed, sees nobody else
	WithoutDevice  bool                // calls, meetings and focus time are shown for users without a connected device
	IdleAfter      time.Duration       // inactivity after which Available becomes AvailableIdle
	AwayAfter      time.Duration       // inactivity after which Available becomes Away
	Grace          time.Duration       // how long a disconnected device still counts as online
	ChangeInterval time.Duration       // minimum time between two announced changes of a user
	Quotas         map[string]int      // keyed by the protocol's names, such as "endpoints"
	History        *time.Duration      // how long the causes of changes are kept; nil leaves it unchanged
	Background     *time.Duration      // the longest time for which a device in the background is Away; likewise
}

// Policy returns the policy of the tenant with the given GUID. It needs a token of one of the tenant's applications
// with Presence.Policy.ReadWrite.All.
func (a *API) Policy(ctx context.Context, tenant string) (Policy, error) {
	p, _, err := a.policy(ctx, tenant, request{method: http.MethodGet})
	return p, err
}

// UpdatePolicy reads a tenant's policy, calls change to modify it, and returns the stored result. If the policy was
// modified concurrently, change is called again with the newer one.
func (a *API) UpdatePolicy(ctx context.Context, tenant string, change func(*Policy)) (Policy, error) {
	for retries := 0; ; retries++ {
		p, fields, err := a.policy(ctx, tenant, request{method: http.MethodGet})
		if err != nil {
			return Policy{}, err
		}
		put := request{method: http.MethodPut, body: fields, ifMatch: p.Version.String()}
		change(&p)
		p.write(fields)
		if p, _, err = a.policy(ctx, tenant, put); !errors.Is(err, errConflict) || retries == maxRetries {
			return p, err
		}
	}
}

// policy sends a request for a tenant's policy. It also returns the raw fields of the response, because a PUT resets
// omitted fields and a newer node may have fields that Policy lacks.
func (a *API) policy(ctx context.Context, tenant string, r request) (p Policy, fields map[string]any, err error) {
	var text json.RawMessage
	r.path = "/admin/v1/tenants/" + url.PathEscape(tenant) + "/policy"
	if err := a.call(ctx, r, &text); err != nil {
		return p, nil, fmt.Errorf("policy of tenant %.64q: %w", tenant, err)
	}
	if p, err = readPolicy(text); err != nil {
		return Policy{}, nil, fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	err = decodeJSON(text, &fields)
	return p, fields, err
}

func readPolicy(text []byte) (Policy, error) {
	j := struct {
		Policy
		Version, Federation, IdleAfter, AwayAfter, Grace, ChangeInterval, History, Background string
	}{}
	errs := []error{json.Unmarshal(text, &j), nil, nil}
	p := j.Policy
	p.Version, errs[1] = presence.ParseVersion(j.Version)
	p.Federation, errs[2] = presence.ParseFederation(j.Federation)
	duration := func(text string) time.Duration {
		d, err := presence.ParseDuration(text)
		if text != presence.FormatDuration(0) { // zero is valid here, although ParseDuration refuses it
			errs = append(errs, err)
		}
		return d
	}
	p.IdleAfter, p.AwayAfter = duration(j.IdleAfter), duration(j.AwayAfter)
	p.Grace, p.ChangeInterval = duration(j.Grace), duration(j.ChangeInterval)
	if j.History != "" {
		p.History = new(duration(j.History))
	}
	if j.Background != "" {
		p.Background = new(duration(j.Background))
	}
	return p, errors.Join(errs...)
}

// write copies p into the raw fields of a response.
func (p *Policy) write(fields map[string]any) {
	fields["org"], fields["privacyMode"], fields["quotas"] = p.Org, p.PrivacyMode, p.Quotas
	fields["federation"], fields["tenants"] = p.Federation.String(), p.Tenants
	fields["idleAfter"], fields["awayAfter"] = presence.FormatDuration(p.IdleAfter), presence.FormatDuration(p.AwayAfter)
	fields["grace"], fields["changeInterval"] = presence.FormatDuration(p.Grace), presence.FormatDuration(p.ChangeInterval)
	if p.History != nil {
		fields["history"] = presence.FormatDuration(*p.History)
	}
	if p.Background != nil {
		fields["background"] = presence.FormatDuration(*p.Background)
	}
	fields["optIn"], fields["mutualHiding"] = p.OptIn, p.MutualHiding
	fields["withoutDevice"], fields["lastSeen"] = p.WithoutDevice, p.LastSeen
}
