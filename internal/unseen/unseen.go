// Package unseen finds the users who have never had a presence in the cluster. Any name is a valid
// user, so a misspelled one would otherwise pass for a colleague who is offline.
//
// It owns the rule for who is told. It never changes a user and never fails a request: a user whose
// node does not answer in time counts as seen.
package unseen

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rollcall/actors"
	"rollcall/gateway/auth"
	"rollcall/internal/parse"
	"rollcall/presence"
)

// timeout bounds how long a lookup delays its request.
const timeout = time.Second

// readerMRI is an application, which no user can block. The result is therefore the same for every
// caller, and does not depend on blocks.
const readerMRI = "28:rollcall"

// Among returns those of a tenant's users who have never had a presence.
func Among(ctx context.Context, sys *actors.System, tenant presence.TenantID, users ...presence.UserID) (unseen []presence.UserID) {
	if len(users) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	snapshots, _ := sys.ReadMany(ctx, presence.UserID{Tenant: tenant, MRI: readerMRI}, users) // without an answer: PresenceUnknown
	for _, s := range snapshots {
		if s.Version == 0 && s.State.Availability == presence.Offline {
			unseen = append(unseen, s.User)
		}
	}
	return unseen
}

// Names returns the unseen users that a client has called by name, with those names. Each text of
// list is one user. Names leaves out the client, users of other tenants, and users who have a
// version in known. The caller has checked that the client may read or write the users.
func Names(ctx context.Context, sys *actors.System, id *auth.Identity, list []string, known ...actors.Snapshot) map[presence.UserID]string {
	if !id.ByName {
		return nil
	}
	names := map[presence.UserID]string{}
	for _, text := range list {
		if u, name, err := parse.User(text, id.Tenant, true); err == nil && name != "" && u != id.User && u.Tenant == id.Tenant {
			names[u] = name
		}
	}
	for _, s := range known {
		if s.Version != 0 {
			delete(names, s.User)
		}
	}
	if len(names) == 0 {
		return nil
	}
	unseen := map[presence.UserID]string{}
	for _, u := range Among(ctx, sys, id.Tenant, slices.Collect(maps.Keys(names))...) {
		unseen[u] = names[u]
	}
	return unseen
}

// List is Names for answers that have only the names, which it sorts.
func List(ctx context.Context, sys *actors.System, id *auth.Identity, list ...string) []string {
	if !id.ByName {
		return nil
	}
	return slices.Sorted(maps.Values(Names(ctx, sys, id, list)))
}

// Warning is the sentence about an unseen user, who is given as the caller wrote it.
func Warning(user string) string {
	text := fmt.Sprintf("The cluster has never seen a presence of %.255q: check the spelling. Names are case-sensitive.", user)
	return strings.Join(append([]string{text}, ListWarnings(user)...), " ")
}

// maxListWarnings bounds the result of ListWarnings.
const maxListWarnings = 16

// ListWarnings has a sentence for each text that was read as one user, but would be several in a list.
// A text that begins with "name:" is meant as one.
func ListWarnings(texts ...string) (warnings []string) {
	for _, text := range texts {
		if len(warnings) < maxListWarnings && !strings.HasPrefix(text, "name:") && len(parse.List(text)) > 1 {
			warnings = append(warnings, fmt.Sprintf("%.255q is read as the name of one user here, not as a list.", text))
		}
	}
	return warnings
}
