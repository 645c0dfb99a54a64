package csvfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rollcall/internal/directory"
	"rollcall/internal/directory/source/intake"
	"rollcall/presence"
)

// leavingDate is the cell of a row's leaving date, with what the row's other cells say about the person's state.
type leavingDate struct {
	text             string
	inactive, stated bool
}

// useStoredZones reads each leaving date again in the time zone that the directory has for the person, if the row keeps that.
func (f *File) useStoredZones(s *directory.Snapshot, renames map[presence.UserID]presence.UserID) {
	for i := range f.rows {
		one := &f.rows[i]
		if one.date.text == "" || f.columns.has(fieldTimeZone) && !one.lacks(fieldTimeZone) {
			continue
		}
		p, _, _ := f.identify(s, one) // Import reports the error
		old, ok := s.BySourceID(directory.CSV, p.SourceID)
		if !ok {
			old, _ = s.Person(cmp.Or(renames[p.User], p.User))
		}
		if at, err := intake.LeavingDate(one.date.text, old.TimeZone, f.options.Now); err == nil {
			one.person.Expires = at
			expired := one.person.HasExpired(f.options.Now)
			one.person.Inactive, one.stated = one.date.inactive || expired, one.date.stated || expired
		}
	}
}

// addLeaver keeps a row that deactivates. It leaves out the invalid values; faults are those that were found so far.
func (r *reader) addLeaver(one row, faults []error) error {
	p, leftOut, err := intake.Clean(one.person)
	if err != nil {
		return r.columns.locate(one.number, err)
	}
	for _, refused := range leftOut {
		if i, ok := r.columns.byField[refused.Field]; ok && i == r.columns.user { // a mistyped address would lock out nobody
			r.addUnnamed(one)
			return r.columns.locate(one.number, refused)
		}
		faults = append(faults, r.columns.locate(one.number, refused))
	}
	for _, fault := range faults {
		r.leaveOut(fault)
	}
	one.person = p
	r.rows = append(r.rows, one)
	return nil
}

// addUnnamed keeps a row that deactivates but has no valid user. An earlier file may have listed its id or user name.
func (r *reader) addUnnamed(one row) {
	one.name, one.person.User = "", presence.UserID{}
	r.unnamed = append(r.unnamed, one)
}

// leaveOut warns of an invalid value that does not refuse the file.
func (f *File) leaveOut(fault error) {
	const most = 10
	if f.leftOut++; f.leftOut <= most {
		f.warnings = append(f.warnings, "Left out: "+fault.Error())
	} else if f.leftOut == most+1 {
		f.warnings = append(f.warnings, "Further values were left out.")
	}
}

// yieldKeys takes from the rows that deactivate the ids and user names that another row has too, as a successor's may.
func (f *File) yieldKeys() {
	if !f.Deactivates() {
		return
	}
	for field, key := range map[string]func(*directory.Person) *string{
		fieldUserName: func(p *directory.Person) *string { return &p.UserName },
		fieldID:       func(p *directory.Person) *string { return &p.ExternalID },
	} {
		column, ok := f.columns.byField[field]
		if !ok || column == f.columns.user {
			continue
		}
		holders := make(map[string]int, len(f.rows))
		for _, inactive := range []bool{false, true} {
			for i := range f.rows {
				one := &f.rows[i]
				value := strings.ToLower(*key(&one.person))
				if _, isGUID := presence.GUIDText(value); one.person.Inactive != inactive || value == "" || field == fieldID && !isGUID {
					continue
				}
				if other, taken := holders[value]; !taken {
					holders[value] = one.number
				} else if inactive {
					*key(&one.person) = ""
					f.leaveOut(f.columns.errorAt(one.number, column, fmt.Errorf("%.64q is in row %d too", value, other)))
				}
			}
		}
	}
}

// Deactivates reports whether a row deactivates somebody. f may be nil.
func (f *File) Deactivates() bool {
	return f != nil && (len(f.unnamed)+len(f.unwanted) > 0 || slices.ContainsFunc(f.rows, func(one row) bool { return one.person.Inactive }))
}

// Deactivations returns the part of a refused file that is applied nevertheless. It leaves out a person whom another row
// lists without deactivating them, and a row whose meaning depends on what was misread.
func (f *File) Deactivations(s *directory.Snapshot) *intake.Deactivations {
	anyCase := func(p *directory.Person) string { return cmp.Or(p.Folded, p.User.MRI) }
	f.useStoredZones(s, nil)
	staying := map[string]bool{}
	var leaving []directory.Person
	for _, one := range slices.Concat(f.rows, f.unnamed, f.listedUnwanted(s)) {
		p, former, _ := f.identify(s, &one) // the user that the row names is deactivated all the same
		if former.User.Valid() && p.Inactive {
			leaving = append(leaving, former)
		}
		switch {
		case !p.Inactive:
			staying[anyCase(&p)] = true
		case one.coded && f.unknownStatus, f.misread && !isASCII(one.name):
		default:
			leaving = append(leaving, p)
		}
	}
	d := intake.NewDeactivations(s)
	for _, p := range leaving {
		if former, ok := s.BySourceID(directory.CSV, p.SourceID); ok && staying[anyCase(&former)] {
			p.SourceID = ""
		} else if ok && !p.User.Valid() {
			p = former
		}
		if old, _ := s.Person(p.User); p.User.Valid() && !staying[anyCase(&p)] && (!old.Source.Listed() || old.Source == directory.CSV) {
			d.Add(&p)
		}
	}
	return d
}

// listedUnwanted returns the rows that are left out, but deactivate somebody who is active in s.
func (f *File) listedUnwanted(s *directory.Snapshot) []row {
	return slices.DeleteFunc(slices.Clone(f.unwanted), func(one row) bool {
		p, _, _ := f.identify(s, &one)
		old, known := s.Person(p.User)
		return !known || old.Inactive || old.Source > directory.CSV
	})
}

// addUnwanted deactivates the people of those rows.
func (m *Import) addUnwanted() {
	for _, one := range m.file.listedUnwanted(m.before) {
		p, _, _ := m.file.identify(m.before, &one)
		if old, _ := m.before.Person(p.User); !m.present[old.User] {
			old.Inactive, m.present[old.User] = true, true
			m.Change.People, m.numbers = append(m.Change.People, old), append(m.numbers, one.number)
			m.Deactivated++
		}
	}
}

// addUnnamed deactivates the people whom the rows without a user identify by their id or user name.
func (m *Import) addUnnamed() {
	first, unknown := 0, 0
	for i := range m.file.unnamed {
		one := &m.file.unnamed[i]
		old, ok := m.before.BySourceID(directory.CSV, sourceID(one))
		if !ok || m.present[old.User] {
			first, unknown = cmp.Or(first, one.number), unknown+1
			continue
		}
		if !old.Inactive {
			m.Deactivated++
		}
		old.Inactive, m.present[old.User] = true, true
		m.Change.People, m.numbers = append(m.Change.People, old), append(m.numbers, one.number)
	}
	if m.Skipped += unknown; unknown > 0 {
		m.Warnings = append(m.Warnings, fmt.Sprintf("Rows that deactivate but name no user sign nobody out: %d, such as row %d.", unknown, first))
	}
}
