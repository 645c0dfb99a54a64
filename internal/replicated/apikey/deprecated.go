package apikey

import (
	"context"

	"rollcall/internal/replicated"
	"rollcall/messages"
	"rollcall/presence"
)

// Erase revokes a user's keys and removes the personal data from them. It reports whether the user had any.
//
// Deprecated: actors.System.Erase also covers the keys that this node lacks.
func (k *Keys) Erase(ctx context.Context, u presence.UserID) (found bool, err error) {
	if u.MRI == "" {
		return false, messages.ErrBadID
	}
	err = k.rows.Write(ctx, func(tx *replicated.Tx) error {
		for _, key := range k.Of(u) {
			found, tx.Restricts = true, true
			tx.Merge(Row(&messages.APIKey{Id: key.Id, Tenant: key.Tenant, Revoked: k.now().UnixMilli()}))
		}
		return nil
	})
	return found, err
}

// Sums returns checksums that are equal on nodes with the same keys, or nil if there are none.
//
// Deprecated: Use replicated.Table.Sums.
func (k *Keys) Sums() []uint64 {
	if k.rows.Len() == 0 {
		return nil
	}
	return []uint64{k.rows.Sum()}
}
