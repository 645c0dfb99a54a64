package run

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
)

// Erase has a node's administration erase every person of the scenario, with what no
// token of theirs can remove: their history, and when they were last seen.
func (r *Run) Erase(ctx context.Context, admin, token string) error {
	by := &http.Client{Timeout: dialTime, Transport: &http.Transport{MaxIdleConnsPerHost: leavingAtOnce}}
	defer by.CloseIdleConnections()
	users := r.cfg.Identity.Users()
	all := make([]int32, len(users))
	for u := range all {
		all[u] = int32(u)
	}
	return forEach(ctx, all, leavingAtOnce, func(ctx context.Context, u int32) error {
		to := admin + "/admin/v1/erase?" + url.Values{"tenant": {users[u].Tenant}, "user": {users[u].MRI}}.Encode()
		if err := persist(ctx, func() error { return call(ctx, by, to, token, nil, &struct{}{}) }); err != nil {
			return fmt.Errorf("%s did not erase %s: %w", admin, users[u].MRI, err)
		}
		return nil
	})
}
