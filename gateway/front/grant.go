package front

import (
	"context"
	"slices"

	"rollcall/actors/write"
	"rollcall/gateway/auth"
	"rollcall/presence"
)

// ReadGranted calls read, such as Actors.ReadMany, for the users whom the caller's token lets it see.
// The others are PresenceUnknown. The result has the order of users.
func ReadGranted(
	ctx context.Context, id *auth.Identity, users []presence.UserID,
	read func(ctx context.Context, viewer presence.UserID, users []presence.UserID) ([]write.Snapshot, error),
) ([]write.Snapshot, error) {
	if id.Grant == nil {
		return read(ctx, Viewer(id), users)
	}
	granted := slices.DeleteFunc(slices.Clone(users), func(u presence.UserID) bool { return !id.Sees(u) })
	var found []write.Snapshot
	if len(granted) > 0 {
		var err error
		if found, err = read(ctx, Viewer(id), granted); err != nil {
			return nil, err
		}
	}
	all := make([]write.Snapshot, len(users))
	for i, u := range users {
		if all[i] = (write.Snapshot{User: u}); len(granted) > 0 && granted[0] == u {
			all[i], granted, found = found[0], granted[1:], found[1:]
		}
	}
	return all, nil
}
