package csvfile

import (
	"maps"
	"slices"

	"rollcall/internal/directory"
	"rollcall/presence"
)

// renames returns Change.Renames: the people whom the id column shows to have a new address or login name.
//
// A rename hands over a person's data, and an id such as an employee number may be reused, or be that of another company's
// file. So the first name must stay, and most of the file's known ids must still mean the same people.
func (f *File) renames(s *directory.Snapshot) map[presence.UserID]presence.UserID {
	found, listed := map[presence.UserID]presence.UserID{}, map[presence.UserID]bool{}
	if !f.columns.has(fieldID) || f.columns.keyOf(fieldID) == headerRowNumber {
		return found
	}
	rows := map[string]int{}
	for i := range f.rows {
		rows[f.rows[i].person.ExternalID]++
	}
	known, agreeing := 0, 0
	for i := range f.rows {
		p, _, _ := f.identify(s, &f.rows[i]) // Import reports the error
		own, _ := s.Person(p.User)
		bySource, moves := s.BySourceID(directory.CSV, p.SourceID)
		if listed[p.User], listed[bySource.User] = true, true; rows[p.ExternalID] > 1 {
			continue
		}
		holders := slices.DeleteFunc(s.Find(directory.FieldExternalID, p.ExternalID), func(p directory.Person) bool { return p.Source != directory.CSV })
		if known += min(len(holders), 1); len(holders) != 1 {
			continue
		}
		old := &holders[0]
		if old.User == p.User || old.Name() == p.Name() {
			agreeing++
		}
		if !moves && !own.Source.Listed() && !old.Inactive && directory.FirstName(old) != "" && directory.FirstName(old) == directory.FirstName(&p) {
			found[p.User] = old.User
		}
	}
	if 2*agreeing <= known {
		clear(found)
	}
	maps.DeleteFunc(found, func(_, former presence.UserID) bool { return listed[former] })
	return found
}
