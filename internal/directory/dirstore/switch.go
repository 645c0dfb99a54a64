package dirstore

import (
	"bytes"

	"rollcall/internal/directory"
	"rollcall/internal/replicated"
	"rollcall/messages"
	"rollcall/presence"
)

// Turning a directory off deletes its deactivations, and a restore that undoes the switch must bring them back. So the
// same write leaves a row with the lock-out of each deactivated person, which has only user ids. The row is no
// directory.Record, so no node obeys it. An erasure deletes it like the user's other rows.
const suspendedSuffix = "!inactive"

// suspendLockOuts adds those rows for the entries that a plan deletes.
func (w *writer) suspendLockOuts(p *directory.Plan) {
	for i := range p.Records {
		u := presence.UserID{Tenant: w.before.Tenant(), MRI: p.Records[i].Person()}
		if !p.Records[i].IsClaimed() || !w.before.Deactivated(u) {
			continue
		}
		entry := w.tx.Row(w.key(directory.ListedRecord(u.MRI)))
		if !live(entry) {
			entry = w.tx.Row(w.key(p.Records[i]))
		}
		was, _ := directory.DecodePerson(u, entry.GetValue()) // an unreadable entry has no other ids
		lockOut := directory.Person{Source: directory.Claims, Inactive: true, Folded: was.Folded, Former: was.Former}
		w.tx.Put(&messages.Row{Key: append(userPrefix(u), suspendedSuffix...), Value: directory.EncodePerson(&lockOut)})
	}
}

// IsSuspendedLockOut reports whether a stored row records that a person was deactivated when the directory was turned
// off, or deletes such a record.
func IsSuspendedLockOut(row *messages.Row) bool {
	u, ok := UserOf(row)
	return ok && string(row.Key[replicated.RestAt+len(u.MRI):]) == "\x00"+suspendedSuffix
}

// Resume returns the entry that puts a suspended lock-out in force, dated just before the switch. It also returns the key
// of the user's entry from a listed source.
func Resume(suspended *messages.Row) (lockOut *messages.Row, listedKey []byte) {
	u, _ := UserOf(suspended)
	lockOut = &messages.Row{Key: rowKey(u.Tenant, directory.ClaimedRecord(u.MRI)), Version: suspended.Version - 1, Value: suspended.Value}
	return lockOut, rowKey(u.Tenant, directory.ListedRecord(u.MRI))
}

// TurnsOn reports whether the row of a directory's switch, which may be nil, turns it on.
func TurnsOn(row *messages.Row) bool { return bytes.Equal(row.GetValue(), []byte{1}) }
