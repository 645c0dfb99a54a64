package csvfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"rollcall/directory"
	"rollcall/directory/intake"
	"rollcall/internal/lazy"
	"rollcall/internal/parse"
	"rollcall/presence"
)

// maxErrors is the number of invalid rows that are reported.
const maxErrors = 20

// File is a list of people.
type File struct {
	assignments map[int]directory.Assignment // by row number; nil except in a result of assign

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

	yearComesLast bool // some date cannot be read with a short year first
	unknownStatus bool // some row has a status that is not understood

	// A row that is not kept may say that a leaver of another row works here again.
	elsewhere map[string]bool // holds the userKey of each such row
	partial   bool            // the end of the file is not read, or a header is illegible

	memory    int64                     // the bytes that the file and its rows take
	locations map[string]*time.Location // caches time zones by name
}

// row is one person of a file.
type row struct {
	number       int
	person       directory.Person // has only the fields for which the file has columns
	name         string           // the text from which the user's id is derived; empty if the file has the id
	terms        terms
	verdict      verdict  // set by settle; until then, person.Inactive only says that the row may deactivate
	renumbered   bool     // another row shows that the person has had another id until this employment began
	predecessors []string // the first names in the rows of those who have had the address before
	conflict     string   // how another row of the person contradicts this one
	coded        bool     // it deactivates by a digit, which has no fixed meaning if the column has other codes too
	managed      bool     // the row is from an export, and says that SCIM or LDAP provided the person
	unreadable   []field  // those whose cell has an error value, and which keep what is stored
	memory       int64
	groupsCell   string
	groups       []string
}

// userKey returns a text that is equal for the rows of one user.
func (one *row) userKey() string { return cmp.Or(strings.ToLower(one.name), one.person.User.MRI) }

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
	class    int                        // the column of objectClass, or -1
	orders   [rehired + 1]intake.Orders // what the cells of each column with dates show
	lone     []loneCell                 // the latest rows, if they may be notes below the table
	tooLarge bool                       // only the rows that may deactivate are kept
	zones    map[string]string          // caches the time zones already validated, because loading one is slow
	misread  bool                       // the file is not text in its encoding, and U+FFFD stands for the faulty bytes
	damaged  bool                       // a name was garbled before it came into the file
	mobiles  int                        // the mobile numbers that are left out
	errs     []error
}

// Read parses a file with people of a tenant. Its errors are meant for the operator, one to a line. With an error the
// File is nil, or good only for Deactivations.
func Read(data []byte, tenant presence.TenantID, o Options) (*File, error) {
	d, err := decode(data, &o)
	if err != nil {
		return nil, err
	}
	var sample string
	if d.encoding == o.Encoding {
		sample = sampleIn(data, o)
	}
	if d.fault != nil {
		// The file is refused, but a leaver must not keep access until somebody names its encoding.
		d.text = bytes.ToValidUTF8(d.text, []byte("\ufffd"))
	}
	text := d.text
	if trim(string(text[:min(len(text), maxHeader)])) == "" {
		return nil, errors.New("the file is empty")
	}
	r := &reader{
		File: File{
			tenant: tenant, options: &o, examples: map[string]string{}, elsewhere: map[string]bool{}, locations: map[string]*time.Location{},
			memory: int64(len(data)),
		},
		zones: map[string]string{"": ""}, orders: [...]intake.Orders{{}, {}, {}}, misread: d.fault != nil,
	}
	if overrulesEncoding(data, o.Encoding) {
		// A few names in another encoding can be valid UTF-8 by chance.
		r.warnings = append(r.warnings, fmt.Sprintf("The file is valid UTF-8, so it was not read as %.40s. Check the names.", o.Encoding))
	}
	h, rows, err := findHeader(text, &o)
	if err == nil {
		r.columns, err = chooseColumns(h, &o)
	}
	if err != nil {
		return nil, cmp.Or(d.fault, err)
	}
	// An illegible header may be that of a date which explains a status, or of a new hire.
	r.partial = r.misread && slices.ContainsFunc(h.cells, isIllegible)
	r.class = slices.Index(h.keys, headerClass)
	r.rows = make([]row, 0, o.expectedRows(text))
	r.readRows(rows)
	r.settleOrders()
	r.joinRows()
	r.settle(directory.New(tenant, true), nil)
	r.yieldKeys()
	r.Layout = Layout{Encoding: d.encoding, Separator: string(rows.separator), Sample: sample}
	r.columns.describe(&r.Layout, r.examples)
	if r.misread {
		return &r.File, d.fault // other errors may only follow from it
	}
	return &r.File, r.verdict()
}

// verdict returns the errors of a file whose rows have been read.
func (r *reader) verdict() error {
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
	for len(r.rows)+len(r.elsewhere) <= 2*directory.MaxPeople {
		cells, number, err := rows.next()
		width, kept := len(r.columns.cells), len(r.rows)
		switch {
		case errors.Is(err, io.EOF):
			r.leaveOutNotes()
			return
		case err != nil: // after a syntax error, the start of the next row is unknown
			r.fail(err)
			r.partial = true
			return
		case isBlank(cells) || r.repeatsHeader(cells) || strings.HasPrefix(cells[0], markdownFence):
		case len(cells) > width && !isBlank(cells[width:]):
			r.fail(fmt.Errorf("row %d has %d cells and the header %d: put quotation marks around text with %q in it",
				number, len(cells), width, rows.separator))
			for _, cell := range cells { // any of them may name the user
				r.noteElsewhere(keyOfCell(cell))
			}
		case len(cells) < width && rows.cutOff():
			r.fail(fmt.Errorf("row %d ends after %d of %d cells, without a line break: the file seems cut off", number, len(cells), width))
			r.partial = true
		case r.misread && r.accessIsIllegible(cells):
			r.noteElsewhere(keyOfCell(r.value(cells, r.columns.user)))
		case r.mayBeNote(cells):
			r.lone = append(r.lone, loneCell{number, cells[0]})
		default:
			r.readLoneCells()
			r.fail(r.readRow(number, cells))
		}
		if !r.keepWithinLimits(number, kept) {
			break
		}
	}
	r.partial = true
}

// keepWithinLimits reports whether more rows can be read after the given one. kept is the number of rows before it.
func (r *reader) keepWithinLimits(number, kept int) bool {
	if r.tooLarge {
		r.dropStaying(kept)
	}
	err := r.checkSize(number)
	if err == nil || r.tooLarge {
		return err == nil
	}
	r.errs = slices.Insert(r.errs, 0, err) // other errors must not hide it
	r.tooLarge = true
	r.dropStaying(0)
	return r.columns.decideAccess()
}

// keyOfCell returns the userKey of a row whose user a cell would name.
func keyOfCell(cell string) string {
	if guid, ok := presence.GUIDText(trim(cell)); ok {
		return "8:orgid:" + guid
	}
	return strings.ToLower(strings.Clone(address(trim(cell))))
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
	c, one := r.columns, row{number: number, person: directory.Person{Source: directory.CSV}, memory: r.columns.memoryOf(cells)}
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
		if one.person.Inactive {
			r.addUnnamed(one)
		}
		return c.errorAt(number, column, err)
	}
	if one.person.Inactive {
		return r.addLeaver(one, faults)
	}
	err := r.clean(&one.person)
	r.keep(&r.rows, &one)
	if len(faults) > 0 {
		return faults[0]
	} else if err != nil {
		return c.locate(number, err)
	}
	return nil
}

// keep adds a row to one of the file's lists.
func (r *reader) keep(list *[]row, one *row) {
	*list = append(*list, *one)
	r.memory += one.memory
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
	scratch := reader{File: File{tenant: r.tenant, options: r.options, columns: r.columns, examples: map[string]string{}}, orders: r.orders}
	scratch.readFields(&one, cells)
	user, column := r.userOf(&one, cells)
	if r.skipped++; one.person.Inactive && scratch.readUser(&one, user, column) == nil {
		r.keep(&r.unwanted, &one)
	}
}

// readFields fills a row from its cells. It leaves out the values that cannot be read, and returns their errors.
func (r *reader) readFields(one *row, cells []string) (faults []error) {
	c, p := r.columns, &one.person
	for _, f := range fields {
		if i, ok := c.byField[f.name]; ok {
			value := r.value(cells, i)
			if err := checkNoError(value); err != nil && !strings.HasPrefix(cells[i], "'") && (f.text != nil || f.name == fieldGroups || f.name == fieldMobile) {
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
	p.Inactive = one.terms.mayHaveLeft(r.options.Now)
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
	return faults
}

// damage matches the traces of an earlier conversion: a lost letter, or UTF-8 that was read as Windows-1252.
var damage = lazy.Regexp(`\x{fffd}|\?[\pL?]|\pL\?|[ÃÅÐÑ][\x{80}-\x{bf}ŸœŠ–‚]`)

// isDamaged reports whether a name was garbled before it came into the file.
func isDamaged(name string) bool {
	return strings.ContainsAny(name, "?\ufffdÃÅÐÑ") && damage().MatchString(name)
}

// isPerson reports whether an objectClass, or a list of them, is that of a person.
func isPerson(class string) bool {
	class = strings.ToLower(class)
	return class == "" || (strings.Contains(class, "user") || strings.Contains(class, "person")) && !strings.Contains(class, "computer")
}

func (r *reader) readField(one *row, f field, headerKey, value string) (err error) {
	p, t := &one.person, &one.terms
	switch f.name {
	case fieldActive, fieldInactive:
		var s status
		s, err = readStatus(f.name, headerKey, value)
		t.status = max(t.status, s)
		one.coded = one.coded || s == blocked && (value == "0" || value == "1")
		r.unknownStatus = r.unknownStatus || err != nil
	case fieldEmployment:
		t.status = max(t.status, r.columns.readEmployment(value))
		err = checkNoError(value)
	case fieldExpires:
		err = r.readDate(t, ends, headerKey, value)
		t.badEnd = err != nil
	case fieldHired, fieldRehired:
		// A start date only explains a leaving date, so it does not refuse the file.
		t.badStart = r.readDate(t, slices.Index(dateFields, f.name), headerKey, value) != nil || t.badStart
	case fieldAddresses:
		var primary string
		if p.Addresses, primary = addresses(value); r.columns.proxyIsMail {
			p.Mail = primary
		}
	case fieldGroups:
		one.groupsCell = strings.Clone(value)
	case fieldMail:
		value = address(value)
	case fieldDisplayName:
		if headerKey == headerWorker {
			value = workerStatus().ReplaceAllString(value, "")
		}
	case fieldTimeZone:
		value = zoneOfCity(value)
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
	// Clone the value, so that it does not keep the whole row in memory.
	if value = strings.Clone(norm.NFC.String(value)); f.text != nil {
		*f.text(p) = value
	}
	if r.examples[f.name] == "" {
		r.examples[f.name] = value
	}
	return err
}

// readDate sets one of the dates of a row, and learns from it the order of day and month in its column.
func (r *reader) readDate(t *terms, which int, headerKey, value string) error {
	d, err := intake.ParseDate(value)
	if headerKey == headerShadow {
		var at int64
		at, err = intake.ShadowDate(value)
		d = intake.DateAt(at)
	}
	if err != nil {
		return fmt.Errorf("%.32q %w", value, err)
	}
	r.orders[which].Learn(d)
	if _, fits := d.YearFirst(r.options.Now); !fits && !d.IsZero() {
		r.yearComesLast = true
	}
	t.setDate(which, d)
	return nil
}

// settleOrders gives each date the order of day and month that its column shows, or else another column with dates.
func (r *reader) settleOrders() {
	for one := range r.allRows {
		for i := range dateFields {
			one.terms.setDate(i, one.terms.date(i).Settle(r.orders[i], r.orders[ends], r.orders[hired], r.orders[rehired]))
		}
	}
}

// readUser derives the user's id from value, in the same way as from a token's user claim.
func (r *reader) readUser(one *row, value string, column int) (err error) {
	if !strings.ContainsFunc(value, unicode.IsControl) { // a user on several lines is refused below
		value = parse.PastedLine(value)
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
