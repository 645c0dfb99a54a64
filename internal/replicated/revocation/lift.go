package revocation

import (
	"context"

	"rollcall/internal/replicated"
	"rollcall/messages"
)

// Lift is like Write for the liftings of several revocations, which come into force together or not at all.
func (v *Revocations) Lift(ctx context.Context, lifts []*messages.Revocation) error {
	return v.rows.Write(ctx, func(tx *replicated.Tx) error {
		for _, r := range lifts {
			if err := v.stamp(tx, r); err != nil {
				return err
			}
			tx.Merge(Row(r))
		}
		return nil
	})
}
