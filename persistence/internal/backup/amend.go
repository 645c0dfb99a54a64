package backup

import (
	"slices"

	"rollcall/limit"
	"rollcall/messages"
	"rollcall/persistence/internal/users"
	"rollcall/presence"
)

// Amendments are changes from after a backup that a restore applies to it. What they remove is never written to the new
// store's files. The zero value changes nothing.
type Amendments struct {
	// Erasures has each erased user's marker. The user's older elements and state are left out.
	Erasures map[presence.UserID]presence.Element
	// Revocations and Rows are merged with those of the backups.
	Revocations []*messages.Revocation
	Rows        []*messages.Row
	// OmitRow, if not nil, selects the rows of the backups that are left out.
	OmitRow func(*messages.Row) bool
}

// store writes the amendments. It must run before the backups' records are written, so that the store rejects the rows
// that the amendments replace.
func (a *Amendments) store(f *filling) error {
	for user, marker := range a.Erasures {
		c := users.Commit{User: user, Elements: []presence.Element{marker}}
		if err := f.add(c, c.Message().SizeVT()); err != nil {
			return err
		}
	}
	for _, r := range a.Revocations {
		if err := f.revocation(r); err != nil {
			return err
		}
	}
	if len(a.Rows) == 0 {
		return nil
	}
	for _, page := range limit.Pages(largeCopy, a.Rows, (*messages.Row).SizeVT) {
		if _, err := f.store.PutRows(page); err != nil {
			return err
		}
	}
	return nil
}

// user is like rec.User, but leaves out what a later erasure has removed.
func (a *Amendments) user(rec BackupRecord) (c users.Commit, ok bool, err error) {
	c, ok, err = rec.User()
	marker, found := a.Erasures[c.User]
	if !ok || err != nil || !found {
		return c, ok, err
	}
	later := slices.DeleteFunc(c.Elements, func(e presence.Element) bool { return e.Stamp.Compare(marker.Stamp) < 0 })
	if c.Version < marker.Stamp.Version {
		c = users.Commit{User: c.User}
	}
	if c.Elements = later; len(later) == 0 { // a commit must not be empty
		c.Elements = []presence.Element{marker}
	}
	return c, true, nil
}
