package csvfile

import (
	"maps"
	"slices"

	"rollcall/internal/directory"
	"rollcall/presence"
)

// renames returns Change.Renames: the people whose address or login name was edited in an export, or whom an id shows to have
// a new one.
func (f *File) renames(s *directory.Snapshot) map[presence.UserID]presence.UserID {
	found := f.renamesByID(s)
	for i := 0; f.IsExport() && i < len(f.rows); i++ {
		if p, former, _ := f.identify(s, &f.rows[i]); former.User.Valid() { // Import reports the error
			if holder, _ := s.Person(p.User); !holder.Source.Listed() {
				found[p.User] = former.User
			}
		}
	}
	return found
}

// renamesByID returns the people whom the id column shows to have a new address or login name.
//
// A rename hands over a person's data, and an id such as an employee number may be reused, or be that of another company's
// file. So the first name must stay, and most of the file's other known ids must still mean the same people.
func (f *File) renamesByID(s *directory.Snapshot) map[presence.UserID]presence.UserID {
	found, listed := map[presence.UserID]presence.UserID{}, map[presence.UserID]bool{}
	if !f.columns.has(fieldID) || f.columns.keyOf(fieldID) == headerRowNumber {
		return found
	}
	rows := map[string]int{}
	for i := range f.rows {
		rows[f.rows[i].person.ExternalID]++
	}
	agreeing, differing := 0, 0
	for i := range f.rows {
		p, _, _ := f.identify(s, &f.rows[i]) // Import reports the error
		own, _ := s.Person(p.User)
		bySource, moves := s.BySourceID(directory.CSV, p.SourceID)
		if listed[p.User], listed[bySource.User] = true, true; rows[p.ExternalID] > 1 {
			continue
		}
		holders := slices.DeleteFunc(s.Find(directory.FieldExternalID, p.ExternalID), func(p directory.Person) bool { return p.Source != directory.CSV })
		if len(holders) != 1 {
			differing += min(len(holders), 1)
			continue
		}
		old := &holders[0]
		sameFirstName := directory.FirstName(old) != "" && directory.FirstName(old) == directory.FirstName(&p)
		if old.User == p.User || old.Name() == p.Name() {
			agreeing++
		} else if !sameFirstName {
			differing++
		}
		if !moves && !own.Source.Listed() && sameFirstName {
			found[p.User] = old.User
		}
	}
	if differing > 0 && differing >= agreeing {
		clear(found)
	}
	maps.DeleteFunc(found, func(_, former presence.UserID) bool { return listed[former] })
	return found
}
