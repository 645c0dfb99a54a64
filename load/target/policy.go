package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"rollcall/node/adminclient"
	"rollcall/presence"
)

// Policy holds the tenant policy settings that a load test changes.
type Policy struct {
	ChangeInterval time.Duration
	Grace          time.Duration
}

// Settings returns p in the form of SetPolicies. The tenant is open, since users have contacts in the other tenants of the test.
func (p Policy) Settings() string {
	return fmt.Sprintf("changeInterval=%s grace=%s federation=open", presence.FormatDuration(p.ChangeInterval), presence.FormatDuration(p.Grace))
}

// ErrRole is returned when the admin token may not change policies.
var ErrRole = errors.New("the admin token's role does not allow it")

// policiesAtOnce is the number of changes in flight, which a store writes together.
const policiesAtOnce = 16

// SetPolicies changes the policy of each tenant through an admin listener. Unlike a tenant's own route, that takes any
// number a second. settings returns them as for "rollcall policy set".
func SetPolicies(ctx context.Context, admin string, tenants []string, settings func(tenant string) string) error {
	by := adminclient.NewClient(ctx, policiesAtOnce)
	by.Timeout = client.Timeout
	defer by.CloseIdleConnections()
	setting, ctx := errgroup.WithContext(ctx)
	setting.SetLimit(policiesAtOnce)
	for _, tenant := range tenants {
		setting.Go(func() error {
			query := url.Values{"tenant": {tenant}, "set": {settings(tenant)}}
			if err := patch(ctx, by, strings.TrimRight(admin, "/")+"/admin/v1/policy?"+query.Encode()); err != nil {
				return fmt.Errorf("policy of tenant %s: %w", tenant, err)
			}
			return nil
		})
	}
	return setting.Wait()
}

func patch(ctx context.Context, by *http.Client, to string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPatch, to, nil)
	if err != nil {
		return err
	}
	res, err := by.Do(req)
	if err != nil {
		return errors.Unwrap(err) // without the URL, which may list a thousand tenants
	}
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(res.Body, mostMetrics))
	switch {
	case res.StatusCode == http.StatusForbidden:
		return fmt.Errorf("%w: %.300s", ErrRole, text)
	case res.StatusCode != http.StatusOK:
		return fmt.Errorf("answered %s: %.300s", res.Status, text)
	}
	return err
}
