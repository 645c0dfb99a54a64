package csvfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"rollcall/internal/base/pasted"
	"rollcall/internal/directory"
	"rollcall/internal/directory/source/intake"
	"rollcall/presence"
)

// maxErrors is the number of invalid rows that are reported.
const maxErrors = 20

// File is a list of people.
type File struct {
	Layout Layout

	tenant   presence.TenantID
	options  *Options
	columns  *columns
	rows     []row
	unnamed  []row // the rows that deactivate but name no user
	unwanted []row // the rows that deactivate, of those that the operator has left out
	skipped  int   // the rows that are left out, and the others that name no person
	examples map[string]string
	warnings []string
	leftOut  int // the number of invalid values that did not refuse the file

	misread       bool // the encoding seems to be wrong
	unknownStatus bool // some row has a status that is not understood
}

// row is one person of a file.
type row struct {
	number     int
	person     directory.Person // has only the fields for which the file has columns
	name       string           // the text from which the user's id is derived; empty if the file has the id
	stated     bool             // the row says whether the person is active
	coded      bool             // it says so by a digit, which has no fixed meaning if the column has other codes too
	managed    bool             // the row is from an export, and says that SCIM or LDAP provided the person
	unreadable []field          // those whose cell has an error value, and which keep what is stored
	date       leavingDate
	groupsCell string
	groups     []string
}

// People returns the number of people in the file.
func (f *File) People() int { return len(f.rows) }

// HasNames reports whether any user's id is derived from a name or a mail address.
func (f *File) HasNames() bool {
	return slices.ContainsFunc(f.rows, func(r row) bool { return r.name != "" })
}

// IsExport reports whether the file names users by the ids that Write exports, instead of by a claim of their tokens.
func (f *File) IsExport() bool { return f.columns.keys[f.columns.user] == headerOwnID }

type reader struct {
	File
	class    int               // the column of objectClass, or -1
	seen     map[string]int    // the row of each user, by MRI or by address in lower case
	zones    map[string]string // caches the time zones already validated, because loading one is slow
	spelling *spelling         // nil unless the encoding is only assumed
	damaged  bool              // a name was garbled before it came into the file
	mobiles  int               // the mobile numbers that are left out
	errs     []error
}

// Read parses a file with people of a tenant. Its errors are meant for the operator, one to a line. With an error the
// File is nil, or good only for Deactivations.
func Read(data []byte, tenant presence.TenantID, o Options) (*File, error) {
	text, encoding, err := decode(data, o.Encoding)
	if err != nil {
		return nil, err
	}
	if trim(string(text[:min(len(text), maxHeader)])) == "" {
		return nil, errors.New("the file is empty")
	}
	r := &reader{
		File: File{tenant: tenant, options: &o, examples: map[string]string{}}, seen: map[string]int{}, zones: map[string]string{"": ""},
	}
	if encoding == western && o.Encoding == "" {
		r.spelling = &spelling{words: map[string]bool{}}
	}
	h, rows, err := findHeader(text, &o)
	if err == nil {
		r.columns, err = chooseColumns(h, &o)
	}
	if err != nil {
		first, _, _ := strings.Cut(string(text[:min(len(text), maxHeader)]), "\n")
		r.spelling.add(1, []string{first})
		_, misread := r.spelling.verdict()
		return nil, errors.Join(err, misread)
	}
	r.class = slices.Index(h.keys, headerClass)
	r.readRows(rows)
	r.yieldKeys()
	r.Layout = Layout{Encoding: encoding, Separator: string(rows.separator)}
	r.columns.describe(&r.Layout, r.examples)
	return &r.File, r.verdict()
}

// verdict returns the errors of a file whose rows have been read.
func (r *reader) verdict() error {
	warning, err := r.spelling.verdict()
	if r.misread = err != nil; r.misread {
		return err
	}
	if warning != "" {
		r.warnings = append(r.warnings, warning)
	} else if r.spelling != nil {
		r.Layout.Sample = r.spelling.sample
	}
	if r.mobiles > 0 {
		r.warnings = append(r.warnings, fmt.Sprintf("A person has one phone number. Mobile numbers that are left out because the row has another: %d.", r.mobiles))
	}
	return joinErrors(append(r.errs, r.readGroups()...))
}

func joinErrors(errs []error) error {
	if len(errs) >= maxErrors {
		errs = append(errs[:maxErrors], errors.New("further rows may have errors too"))
	}
	return errors.Join(errs...)
}

func (r *reader) fail(err error) {
	if err != nil && len(r.errs) < maxErrors {
		r.errs = append(r.errs, err)
	}
}

// readRows goes on after an invalid row, because a later one may deactivate somebody.
func (r *reader) readRows(rows *records) {
	for len(r.rows)+len(r.unnamed) <= 2*directory.MaxPeople {
		cells, number, err := rows.next()
		switch width := len(r.columns.cells); {
		case errors.Is(err, io.EOF):
			return
		case err != nil: // after a syntax error, the start of the next row is unknown
			r.fail(err)
			return
		case isBlank(cells) || r.repeatsHeader(cells):
		case len(cells) > width && !isBlank(cells[width:]):
			r.fail(fmt.Errorf("row %d has %d cells and the header %d: put quotation marks around text with %q in it",
				number, len(cells), width, rows.separator))
		case len(cells) < width && rows.cutOff():
			r.fail(fmt.Errorf("row %d ends after %d of %d cells, without a line break: the file seems cut off", number, len(cells), width))
		default:
			before := len(r.rows) + len(r.unnamed)
			if r.fail(r.readRow(number, cells)); before == directory.MaxPeople && len(r.rows)+len(r.unnamed) > before {
				r.fail(fmt.Errorf("row %d: a tenant can have %d people", number, directory.MaxPeople))
			}
		}
	}
}

func isBlank(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool { return trim(cell) != "" })
}

// repeatsHeader reports whether a row is the beginning of a second file that was appended to the first.
func (r *reader) repeatsHeader(cells []string) bool {
	same := func(cell, header string) bool { return strings.Trim(trim(cell), `"`) == header }
	return slices.EqualFunc(cells, r.columns.cells, same) || strings.HasPrefix(trim(cells[0]), "#TYPE ")
}

// value returns the text of a column. Spreadsheets leave out the empty cells at the end of a row.
func (r *reader) value(cells []string, column int) string {
	switch {
	case column < 0 || column >= len(cells):
		return ""
	case r.columns.keys[column] == headerObjectGUID:
		return objectGUID(cells[column])
	}
	return plain(cells[column])
}

func (c *columns) errorAt(number, column int, err error) error {
	return fmt.Errorf("row %d, column %.64q: %w", number, c.cells[column], err)
}

// readRow keeps an invalid row too if it names a user, so that Deactivations knows of it.
func (r *reader) readRow(number int, cells []string) error {
	if !isPerson(r.value(cells, r.class)) {
		r.skipped++
		return nil
	}
	c, one := r.columns, row{number: number, person: directory.Person{Source: directory.CSV}}
	if slices.ContainsFunc(c.skip, func(rule skipRule) bool { return rule.matches(r.value(cells, rule.column)) }) {
		r.skipRow(one, cells)
		return nil
	}
	faults := r.readFields(&one, cells)
	if i := slices.Index(c.keys, "source"); i >= 0 && r.IsExport() {
		source := r.value(cells, i)
		one.managed = strings.EqualFold(source, directory.SCIM.String()) || strings.EqualFold(source, directory.LDAP.String())
	}
	user, column := r.userOf(&one, cells)
	switch {
	case user == "" && one.person.Inactive:
		r.addUnnamed(one)
		return nil
	case user == "" && r.options.SkipUnnamed:
		r.skipped++
		return nil
	}
	if err := r.readUser(&one, user, column); err != nil {
		if one.person.User.Valid() {
			r.rows = append(r.rows, one)
		} else if one.person.Inactive {
			r.addUnnamed(one)
		}
		return c.errorAt(number, column, err)
	}
	if one.person.Inactive {
		return r.addLeaver(one, faults)
	}
	err := r.clean(&one.person)
	r.rows = append(r.rows, one)
	if len(faults) > 0 {
		return faults[0]
	} else if err != nil {
		return c.locate(number, err)
	}
	return nil
}

// userOf returns the text that names the user of a row, and its column.
func (r *reader) userOf(one *row, cells []string) (user string, column int) {
	c := r.columns
	switch user = r.value(cells, c.user); {
	case c.proxyIsMail && c.user == c.byField[fieldAddresses]:
		return one.person.Mail, c.user
	case user == "" && c.claim >= 0: // a newcomer in an export
		return r.value(cells, c.claim), c.claim
	}
	return user, c.user
}

// skipRow leaves out a row, unless it deactivates: an earlier file may have listed the person.
func (r *reader) skipRow(one row, cells []string) {
	scratch := reader{File: File{tenant: r.tenant, options: r.options, columns: r.columns, examples: map[string]string{}}, seen: map[string]int{}}
	scratch.readFields(&one, cells)
	user, column := r.userOf(&one, cells)
	if r.skipped++; one.person.Inactive && scratch.readUser(&one, user, column) == nil {
		r.unwanted = append(r.unwanted, one)
	}
}

// readFields fills a row from its cells. It leaves out the values that cannot be read, and returns their errors.
func (r *reader) readFields(one *row, cells []string) (faults []error) {
	c, p := r.columns, &one.person
	for _, f := range fields {
		if i, ok := c.byField[f.name]; ok {
			value := r.value(cells, i)
			if err := checkNoError(value); err != nil && (f.text != nil || f.name == fieldGroups || f.name == fieldMobile) {
				r.leaveOut(c.errorAt(one.number, i, err))
				one.unreadable, value = append(one.unreadable, f), ""
			} else if value == "" && i < len(cells) && isFailedLookup(cells[i]) {
				one.unreadable = append(one.unreadable, f)
			}
			if err := r.readField(one, f, c.keys[i], value); err != nil && f.name == fieldMobile {
				r.leaveOut(c.errorAt(one.number, i, err))
			} else if err != nil {
				faults = append(faults, c.errorAt(one.number, i, err))
			}
		}
	}
	if p.Mail == "" && c.loginIsMail {
		p.Mail = loginAddress(p.UserName)
	}
	if r.examples[fieldMail] == "" {
		r.examples[fieldMail] = p.Mail
	}
	for _, name := range []string{p.DisplayName, p.GivenName, p.FamilyName} {
		if !r.damaged && isDamaged(name) {
			r.damaged = true
			r.warnings = append(r.warnings, fmt.Sprintf("Row %d: %.60q seems garbled in the file itself. If so, export it again as UTF-8.", one.number, name))
		}
	}
	if r.spelling != nil {
		imported := make([]string, 0, 16)
		for i, cell := range cells {
			if i < len(c.used) && c.used[i] {
				imported = append(imported, cell)
			}
		}
		r.spelling.add(one.number, imported)
	}
	return faults
}

// isPerson reports whether an objectClass, or a list of them, is that of a person.
func isPerson(class string) bool {
	class = strings.ToLower(class)
	return class == "" || (strings.Contains(class, "user") || strings.Contains(class, "person")) && !strings.Contains(class, "computer")
}

func (r *reader) readField(one *row, f field, headerKey, value string) (err error) {
	p, inactive, stated := &one.person, false, false
	switch f.name {
	case fieldActive, fieldInactive:
		inactive, stated, err = readStatus(f.name, headerKey, value)
		one.coded, r.unknownStatus = one.coded || inactive && (value == "0" || value == "1"), r.unknownStatus || err != nil
	case fieldEmployment:
		inactive, err = slices.Contains(inactiveWords, statusWord(value)), checkNoError(value)
	case fieldExpires:
		if p.Expires, err = intake.LeavingDate(value, p.TimeZone, r.options.Now); headerKey == headerShadow {
			p.Expires, err = intake.ShadowDate(value)
		}
		if inactive = p.HasExpired(r.options.Now); err != nil {
			err = fmt.Errorf("%.32q %w", value, err)
		} else if p.Expires != 0 && headerKey != headerShadow {
			one.date = leavingDate{strings.Clone(value), p.Inactive, one.stated}
		}
	case fieldAddresses:
		var primary string
		if p.Addresses, primary = addresses(value); r.columns.proxyIsMail {
			p.Mail = primary
		}
	case fieldGroups:
		one.groupsCell = strings.Clone(value)
	case fieldMail:
		value = address(value)
	case fieldPhone, fieldMobile:
		if value = firstOf(value); p.Phone == "" {
			if err = checkNotRounded(value); err != nil {
				return err
			}
			f.text = func(p *directory.Person) *string { return &p.Phone }
		} else if value != "" && value != p.Phone {
			r.mobiles++
			return nil
		}
	}
	p.Inactive, one.stated = p.Inactive || inactive, one.stated || inactive || stated
	// Clone the value, so that it does not keep the whole row in memory.
	if value = strings.Clone(norm.NFC.String(value)); f.text != nil {
		*f.text(p) = value
	}
	if r.examples[f.name] == "" {
		r.examples[f.name] = value
	}
	return err
}

// readUser derives the user's id from value, in the same way as from a token's user claim. It sets the id of a user who
// is in an earlier row too.
func (r *reader) readUser(one *row, value string, column int) (err error) {
	if !strings.ContainsFunc(value, unicode.IsControl) { // a user on several lines is refused below
		value = pasted.Line(value)
	}
	if err := cmp.Or(checkNotRounded(value), checkNoError(value)); err != nil {
		return err
	}
	if i, ok := r.columns.byField[fieldMail]; ok && i == column {
		value = address(value)
	}
	guid, isGUID := presence.GUIDText(strings.TrimPrefix(value, "8:orgid:"))
	switch {
	case value == "":
		return errors.New("is empty, but must name the user: fill it in, or leave such rows out with --skip-unnamed")
	case isGUID && (!r.options.Names || strings.HasSuffix(strings.ToLower(value), guid)):
		one.person.User, err = presence.OrgUser(r.tenant, guid)
	case !r.options.Names:
		return fmt.Errorf("%.64q is not a GUID, and the tenant's tokens name users by GUID: choose that column with --user-column", value)
	default:
		one.name = strings.Clone(value)
		one.person.User, err = presence.NamedUser(r.tenant, value)
	}
	if err != nil {
		return fmt.Errorf("want a user's id, or a name of at most %d bytes on one line", presence.MaxUserName)
	}
	key := cmp.Or(strings.ToLower(one.name), one.person.User.MRI)
	if first, twice := r.seen[key]; twice {
		return fmt.Errorf("%.64q is in row %d too", value, first)
	}
	r.seen[key] = one.number
	return nil
}

// clean validates a person, and loads each time zone only once. It leaves an invalid person unchanged.
func (r *reader) clean(p *directory.Person) error {
	cleaned := *p
	zone, known := r.zones[p.TimeZone]
	if known {
		cleaned.TimeZone = ""
	}
	cleaned, err := cleaned.Clean()
	if err != nil {
		return err
	}
	cleaned.TimeZone = cmp.Or(cleaned.TimeZone, zone)
	r.zones[p.TimeZone] = cleaned.TimeZone
	*p = cleaned
	return nil
}

// locate names the row and column of a directory's error about one person.
func (c *columns) locate(number int, err error) error {
	var refused *directory.Error
	if !errors.As(err, &refused) {
		return err
	}
	column, ok := c.byField[refused.Field]
	if refused.Field == "externalId" {
		column, ok = c.byField[fieldID]
	}
	if refused.Field == fieldPhone && !ok {
		column, ok = c.byField[fieldMobile]
	}
	if !ok {
		column = c.user
	}
	return c.errorAt(number, column, errors.New(refused.Reason))
}
