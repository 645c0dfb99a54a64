// Package unseen finds the users who have never had a presence in the cluster. Any name is a valid
// user, so a misspelled one would otherwise pass for a colleague who is offline.
//
// It decides which users a client may be warned about. It never changes a user and never fails a request: a user whose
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

// readerMRI is the application on whose behalf lookups are made. Users cannot block applications, so the result is the
// same for every caller.
const readerMRI = "28:rollcall"

// Among returns the subset of users who have never had a presence.
func Among(ctx context.Context, sys *actors.System, tenant presence.TenantID, users ...presence.UserID) (unseen []presence.UserID) {
	if len(users) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	// The error is ignored. A user whose node does not answer comes back as PresenceUnknown, and so counts as seen.
	snapshots, _ := sys.ReadMany(ctx, presence.UserID{Tenant: tenant, MRI: readerMRI}, users)
	for _, s := range snapshots {
		if s.Version == 0 && s.State.Availability == presence.Offline {
			unseen = append(unseen, s.User)
		}
	}
	return unseen
}

// Names returns the unseen users in list that the client gave by name instead of by id, mapped to those names. Each
// element of list is one user. It leaves out the client itself, users of other tenants, people in the directory, and users
// who have a version in known. The caller must have checked that the client may read or write the users.
func Names(ctx context.Context, sys *actors.System, id *auth.Identity, list []string, known ...actors.Snapshot) map[presence.UserID]string {
	if !id.ByName {
		return nil
	}
	names := map[presence.UserID]string{}
	for _, text := range list {
		if _, _, ok := id.FindUser(text); ok {
			continue
		}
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

// List is like Names, but returns only the names, sorted.
func List(ctx context.Context, sys *actors.System, id *auth.Identity, list ...string) []string {
	if !id.ByName {
		return nil
	}
	return slices.Sorted(maps.Values(Names(ctx, sys, id, list)))
}

// Warning returns the warning text for an unseen user. user is the name as the client wrote it.
func Warning(user string) string {
	text := fmt.Sprintf("The cluster has never seen a presence of %.255q: check the spelling. Names are case-sensitive.", user)
	return strings.Join(append([]string{text}, ListWarnings(user)...), " ")
}

const maxListWarnings = 16

// ListWarnings returns a warning for each text that was read as one user's name but looks like a list of users. A text
// with the prefix "name:" is explicitly one name and gets no warning.
func ListWarnings(texts ...string) (warnings []string) {
	for _, text := range texts {
		if len(warnings) < maxListWarnings && !strings.HasPrefix(text, "name:") && len(parse.List(text)) > 1 {
			warnings = append(warnings, fmt.Sprintf("%.255q is read as the name of one user here, not as a list.", text))
		}
	}
	return warnings
}
