package front

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rollcall/actors"
	"rollcall/actors/write"
	"rollcall/gateway/auth"
	"rollcall/internal/parse"
	"rollcall/presence"
)

// lookupTimeout bounds how long a lookup delays its request.
const lookupTimeout = time.Second

// readerMRI is the application on whose behalf lookups are made. Users cannot block applications, so the result is the
// same for every caller.
const readerMRI = "28:rollcall"

// UnknownAmong returns the subset of users who have never had a presence.
func UnknownAmong(ctx context.Context, sys *actors.System, tenant presence.TenantID, users ...presence.UserID) (unseen []presence.UserID) {
	for _, s := range lookUp(ctx, sys, tenant, users) {
		if s.Version == 0 && s.State.Availability == presence.Offline {
			unseen = append(unseen, s.User)
		}
	}
	return unseen
}

// lookUp reads users for a warning. A user whose node does not answer comes back as PresenceUnknown without a version, and
// so causes none.
func lookUp(ctx context.Context, sys *actors.System, tenant presence.TenantID, users []presence.UserID) []write.Snapshot {
	if len(users) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	snapshots, _ := sys.ReadMany(ctx, presence.UserID{Tenant: tenant, MRI: readerMRI}, users)
	return snapshots
}

// UnknownNames returns the unseen users in list that the client gave by name instead of by id, mapped to those names. Each
// element of list is one user. It leaves out the client itself, users of other tenants, people in the directory, and users
// who have a version in known. The caller must have checked that the client may read or write the users.
//
// It also returns the users whose id, as the client wrote it, is the name of somebody else who has had a presence.
func UnknownNames(ctx context.Context, sys *actors.System, id *auth.Identity, list []string, known ...write.Snapshot) map[presence.UserID]string {
	if !id.ByName {
		return nil
	}
	names, ids := map[presence.UserID]string{}, map[presence.UserID]string{}
	for _, text := range list {
		if _, _, ok := id.FindUser(text); ok {
			continue
		}
		switch u, name, err := parse.User(text, id.Tenant, true); {
		case err != nil || u == id.User || u.Tenant != id.Tenant:
		case name != "" && id.Sees(u):
			names[u] = name
		case name == "":
			if other, ok := parse.Namesake(text, id.Tenant); ok && id.Sees(other) {
				ids[u] = text
			}
		}
	}
	for i := 0; i < len(known) && len(names)+len(ids) > 0; i++ {
		s := &known[i]
		if s.Version == 0 {
			continue
		}
		delete(names, s.User)
		if _, asInAnswers := parse.ExactGUID(ids[s.User]); asInAnswers { // spares Graph's reads a second lookup
			delete(ids, s.User)
		}
	}
	if len(names)+len(ids) == 0 {
		return nil
	}
	unseen := WithNamesakes(ctx, sys, id.Tenant, ids)
	for _, u := range UnknownAmong(ctx, sys, id.Tenant, slices.Collect(maps.Keys(names))...) {
		unseen[u] = names[u]
	}
	return unseen
}

// MayBeUnknown reports whether UnknownNames has to look at an entry of a list, whose user was read with version v. name is
// the name in the text, or empty for an id.
func MayBeUnknown(text, name string, v presence.Version) bool {
	if v == 0 {
		return true
	}
	if name != "" || strings.HasPrefix(text, "8:orgid:") {
		return false
	}
	_, asInAnswers := parse.ExactGUID(text)
	return !asInAnswers
}

// UnknownList is like UnknownNames, but returns only the names, sorted.
func UnknownList(ctx context.Context, sys *actors.System, id *auth.Identity, list ...string) []string {
	if !id.ByName {
		return nil
	}
	return slices.Sorted(maps.Values(UnknownNames(ctx, sys, id, list)))
}

// UnknownUser returns the warning text for an unseen user. user is the name as the client wrote it.
func UnknownUser(user string) string {
	text := fmt.Sprintf("The cluster has never seen a presence of %.255q: check the spelling. Names are case-sensitive.", user)
	return strings.Join(append([]string{text}, ListsAsNames(user)...), " ")
}

const maxListWarnings = 16

// ListsAsNames returns a warning for each text that was read as one user's name but looks like a list of users. A text
// with the prefix "name:" is explicitly one name and gets no warning.
func ListsAsNames(texts ...string) (warnings []string) {
	for _, text := range texts {
		if len(warnings) < maxListWarnings && !strings.HasPrefix(text, "name:") && len(parse.List(text)) > 1 {
			warnings = append(warnings, fmt.Sprintf("%.255q is read as the name of one user here, not as a list.", text))
		}
	}
	return warnings
}
