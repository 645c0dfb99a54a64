package csvfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"rollcall/directory"
	"rollcall/directory/intake"
	"rollcall/presence"
)

// Import is the change that importing a file would make to a snapshot of the directory.
type Import struct {
	Change   directory.Change
	Managed  int                // people in the file who are left as they are, because SCIM or LDAP provides them
	Missing  []directory.Person // people from earlier files who are not in this one
	Skipped  int                // rows that name no person
	Losses   []string           // describes what the change removes most of; the operator must confirm that
	Warnings []string

	file    *File
	before  *directory.Snapshot
	numbers []int // the file's row number for each entry of Change.People
	// present holds the users that the file names. If a row gives an existing entry a new user id, it holds the old id
	// too.
	present map[presence.UserID]bool
	teams   *intake.Teams
	ids     map[string]string // group ids by name

	selected selection
	losses   intake.Losses
	teamless int                // active people who lose their last group
	stillIn  directory.Mentions // people whom the file deactivates in vain, because SCIM or LDAP provides them

	undated    directory.Mentions // likewise for a leaving date
	newHolders directory.Mentions // people who take over another person's address or login name

	refused  []Effect
	formerly map[presence.UserID]presence.UserID // by the user of a row, that of the entry which it replaces, if they differ
	keptOut  map[presence.UserID]string          // why a person stays out although their row does not say so
}

// Import compares the file with the directory. A field for which the file has no column keeps its value. If maxRemovals
// is not 0, the change also removes the people whom an earlier file listed and this one does not. Import fails if there
// are more than maxRemovals of those.
func (f *File) Import(s *directory.Snapshot, maxRemovals int) (*Import, error) {
	teams := intake.NewTeams(s)
	if err := f.keepMemberOf(s, teams); err != nil {
		return nil, err
	}
	hadRows := len(f.rows)
	f, renames := f.assign(s)
	m := &Import{
		Skipped: f.skipped, Warnings: slices.Clone(f.warnings),
		file: f, before: s, present: make(map[presence.UserID]bool, len(f.rows)), teams: teams, ids: map[string]string{},
		numbers: make([]int, 0, len(f.rows)), formerly: map[presence.UserID]presence.UserID{}, keptOut: map[presence.UserID]string{},
	}
	if err := m.selectGroups(); err != nil {
		return nil, err
	}
	m.Change.Fields, m.Change.Renames = f.columns.stated(), renames
	m.Change.Now = f.options.Now
	m.Change.Memory = f.memoryLeft()
	m.Change.People = make([]directory.Person, 0, len(f.rows))
	f.settle(s, m.Change.Renames)
	for i := range f.rows {
		if err := m.addRow(&f.rows[i]); err != nil {
			return nil, err
		}
	}
	m.addUnwanted()
	m.addUnnamed()
	if len(m.present) == 0 && hadRows == 0 {
		return nil, errors.New("the file has a header but no people")
	}
	m.warnOfStates()
	active := 0
	var stored directory.Person // one variable for all, because the pointer to it escapes
	missing, err := s.People(directory.Query{Source: directory.CSV, Inactive: true, Match: func(p directory.Person) bool {
		if stored = p; !p.Inactive {
			active++
		}
		m.losses.Stored(&stored)
		return !m.present[p.User]
	}})
	if err != nil {
		return nil, err
	}
	if m.Missing = missing.Items; maxRemovals > 0 {
		if len(m.Missing) > maxRemovals {
			return nil, fmt.Errorf("%d people from earlier files are missing, such as %q, and --remove-missing allows %d: "+
				"check that the file is complete", len(m.Missing), m.Missing[0].Name(), maxRemovals)
		}
		for _, p := range m.Missing {
			m.Change.Leavers = append(m.Change.Leavers, p.User)
			m.teams.Remove(p.User)
		}
	}
	if m.Losses = m.losses.Large(); intake.Most(m.teamless, active) {
		m.Losses = append(m.Losses, intake.Describe("teams", m.teamless, active))
	}
	m.addGroups()
	return m, nil
}

func (m *Import) warnOfStates() {
	for _, w := range []struct {
		people directory.Mentions
		format string
	}{
		{m.stillIn, "Not deactivated, because SCIM or LDAP provides them: %s. Deactivate them there."},
		{m.undated, "The leaving date has no effect, because SCIM or LDAP provides them: %s. Deactivate them there on that day."},
		{m.newHolders, "Given a new user id, because their address or login name is taken to have been another person's: %s."},
	} {
		if w.people.Count > 0 {
			m.Warnings = append(m.Warnings, fmt.Sprintf(w.format, w.people))
		}
	}
}

func (m *Import) addRow(one *row) error {
	p, former, err := m.file.identify(m.before, one)
	if err != nil {
		return err
	}
	old, exists := m.before.Person(p.User)
	hasLeft := one.managed && old.Inactive && !old.Source.Listed() // since the export
	if exists && old.Source.Listed() && old.Source != directory.CSV || hasLeft {
		if m.Managed++; p.Inactive && !old.Inactive {
			m.stillIn.Add(&old)
		} else if p.Expires != 0 && !old.Inactive {
			m.undated.Add(&old)
		}
		// p.User may come from another letter case of the row's address. Mark the row's own spelling as present too,
		// because an earlier file may have created an entry for it.
		m.present[one.person.User] = true
		return nil
	}
	if doubt := p.Assigned.Refusal(); doubt != nil && !former.User.Valid() {
		one.verdict.refusal = cmp.Or(one.verdict.refusal, doubt.Reason)
	}
	if one.verdict.refusal != "" {
		m.refuse(one, &p)
		return nil
	}
	if former.User.Valid() && old.Source.Listed() {
		return m.file.columns.errorAt(one.number, m.file.columns.claim, fmt.Errorf("%.64q has this value already", old.Name()))
	}
	renamed, isRename := m.Change.Renames[p.User]
	m.keepRestrictions(one, &p, renamed)
	if old.Source == directory.Claims && m.file.IsExport() && !former.User.Valid() && m.isUnedited(one, p, &old) {
		if m.present[old.User] = true; !isRename { // otherwise another row is this person's
			m.Change.People, m.numbers = append(m.Change.People, old), append(m.numbers, one.number)
		}
		return nil
	}
	if from := m.before.Moved(&p, renamed); from.Valid() && old.Source != directory.CSV {
		// An earlier file listed the same person under a different user id. Treat that entry as the old one, because
		// the directory will move it to this row's user id.
		old, exists = m.before.Person(from)
	}
	m.replace(one, p, &old, exists)
	return nil
}

// refuse leaves the person of a row as they are. They do not count as missing.
func (m *Import) refuse(one *row, p *directory.Person) {
	old := m.file.storedFor(m.before, one, m.Change.Renames)
	m.present[old.User] = true
	m.present[p.User] = true
	if p.DisplayName+p.GivenName+p.FamilyName == "" && old.User.Valid() {
		p = &old
	}
	e := effectOn(Refused, p)
	e.Reason = fmt.Sprintf("row %d %s", one.number, one.verdict.refusal)
	m.refused = append(m.refused, e)
}

// keepRestrictions gives p the deactivation and the leaving date that its row does not name.
func (m *Import) keepRestrictions(one *row, p *directory.Person, renamed presence.UserID) {
	now := m.file.options.Now
	p.ActiveUnknown = !one.verdict.stated
	p.ExpiresStated = m.file.columns.has(fieldExpires) && !one.lacks(fieldExpires) || one.verdict.returns
	m.before.Keep(p, renamed, now)
	if p.HasExpired(now) {
		p.Inactive = true
	}
	switch {
	case !p.Inactive:
	case one.verdict.starts != "":
		m.keptOut[p.User] = "they start again on " + one.verdict.starts + ", and an import lets them in from the day before"
	case p.HasExpired(now) && (!one.verdict.Inactive || one.terms.status == working && m.file.IsExport()):
		m.keptOut[p.User] = "their leaving date has come: change or remove it in a column Leaving date"
	case !one.verdict.Inactive:
		m.keptOut[p.User] = "the file does not say that they are active: write yes in a column Active"
	}
}

// replace adds the person of a row to the change, in place of old if that exists.
func (m *Import) replace(one *row, p directory.Person, old *directory.Person, exists bool) {
	if exists {
		m.file.columns.keepOthers(&p, old)
		one.keepUnreadable(&p, old)
		m.present[old.User] = true
		if old.User != p.User {
			m.formerly[p.User] = old.User
		}
	}
	if old.Source == directory.CSV {
		m.losses.Replace(&p, old)
	}
	if p.Assigned.TakesName() {
		m.newHolders.Add(&p)
	}
	m.present[p.User] = true
	m.teams.Move(old.User, p.User)
	m.Change.People, m.numbers = append(m.Change.People, p), append(m.numbers, one.number)
	c, groups := m.file.columns, one.groups
	if !c.groupsByColumn && !c.groupsByDept || c.groupsByColumn && one.lacks(fieldGroups) || c.groupsByDept && one.lacks(fieldDepartment) {
		return
	}
	if m.file.IsExport() && c.groupsByColumn {
		groups = followDepartment(groups, &p, old)
	}
	current := m.before.GroupIDsOf(old.User)
	if m.setGroups(&p, current, groups); !p.Inactive && len(groups) == 0 && slices.ContainsFunc(current, m.teams.Has) {
		m.teamless++
	}
}

// lacks reports whether the cell of a field has an error value.
func (one *row) lacks(name string) bool {
	return slices.ContainsFunc(one.unreadable, func(f field) bool { return f.name == name })
}

func (one *row) keepUnreadable(p, old *directory.Person) {
	for _, f := range one.unreadable {
		if f.text != nil && *f.text(p) == "" {
			*f.text(p) = *f.text(old)
		}
	}
}

// isUnedited reports whether p, read from a row of an exported file, equals the stored entry. An export also contains
// people who are known only from their sign-in. Importing such a row unchanged must not turn the person into a CSV
// entry. A file without the names has been edited.
func (m *Import) isUnedited(one *row, p directory.Person, old *directory.Person) bool {
	if _, whole := m.file.columns.byField[fieldDisplayName]; !whole {
		return false
	}
	m.file.columns.keepOthers(&p, old)
	p.Source = old.Source
	same := func(read, stored string) bool { return read == norm.NFC.String(stored) }
	return (len(one.groups) == 0 || !m.file.columns.groupsByColumn) && slices.EqualFunc(exportRow(p, nil), exportRow(*old, nil), same)
}

// sourceID returns the key by which a later file finds the entry, even if that file names the user by another column.
// The id column is used only if it holds a GUID. Plain numbers are not unique, because every spreadsheet numbers its
// rows from 1: see renames.
func sourceID(one *row) string {
	if id, ok := presence.GUIDText(one.person.ExternalID); ok {
		return id
	}
	return strings.ToLower(cmp.Or(one.person.UserName, one.name))
}

// stated returns the fields for which the file has columns, as Change.Fields names them.
func (c *columns) stated() (names []string) {
	other := map[string]string{
		fieldID: "externalId", fieldMobile: fieldPhone, fieldInactive: fieldActive, fieldEmployment: fieldActive,
	}
	if c.has(fieldExpires) {
		names = append(names, fieldActive)
	}
	for _, f := range fields {
		if c.has(f.name) && !slices.Contains([]string{fieldGroups, fieldHired, fieldRehired}, f.name) || f.name == fieldMail && c.proxyIsMail {
			names = append(names, cmp.Or(other[f.name], f.name))
		}
	}
	return names
}

// keepOthers copies the fields for which the file has no column from old to p. The three parts of the name count as one
// field, or an old display name would hide a new family name.
func (c *columns) keepOthers(p, old *directory.Person) {
	hasName := slices.ContainsFunc(nameFields, c.has)
	for _, f := range fields {
		switch {
		case f.text == nil || c.has(f.name):
		case hasName && slices.Contains(nameFields, f.name):
		case f.name == fieldPhone && c.has(fieldMobile):
		case f.name == fieldMail && (c.proxyIsMail || c.loginIsMail && (old.Mail == "" || old.Mail == old.UserName)):
		default:
			*f.text(p) = *f.text(old)
		}
	}
	if !c.has(fieldAddresses) {
		p.Addresses = old.Addresses
	}
	if old.Source == directory.CSV && old.User == p.User {
		if _, stable := presence.GUIDText(old.SourceID); stable && c.idIsEmployeeID {
			p.ExternalID, p.SourceID = old.ExternalID, old.SourceID
		}
		p.Extra = cmp.Or(p.Extra, old.Extra)
		if _, stable := presence.GUIDText(p.SourceID); !stable && (p.SourceID == "" || !c.has(fieldID) && p.ExternalID != "") {
			p.SourceID = old.SourceID
		}
	}
}

// Locate rewrites an error of the directory about Change, so that it names the row and column of the file.
func (m *Import) Locate(err error) error {
	var refused *directory.Error
	if !errors.As(err, &refused) || refused.List != "people" {
		return err
	}
	if refused.Field == "sourceId" {
		refused.Field = fieldUserName
		if _, ok := presence.GUIDText(m.Change.People[refused.Row].SourceID); ok {
			refused.Field = fieldID
		}
	}
	return m.file.columns.locate(m.numbers[refused.Row], refused)
}
