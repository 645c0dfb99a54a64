package csvfile

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"rollcall/directory"
	"rollcall/internal/lazy"
	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// trim removes white space and invisible characters from both ends.
func trim(cell string) string {
	return strings.TrimFunc(cell, func(r rune) bool {
		return unicode.IsSpace(r) || r >= utf8.RuneSelf && parse.PastedLine(string(r)) == ""
	})
}

// placeholders are texts that count as an empty cell. PowerShell's Export-Csv writes the last two in place of a list.
var placeholders = []string{
	"-", "NULL", `\N`, "N/A", "n/a", "#N/A", "#NV", "Microsoft.ActiveDirectory.Management.ADPropertyValueCollection", "System.Object[]",
}

// isFailedLookup reports whether a cell says that a spreadsheet's lookup has found nothing. That is common, so it is no error. It
// does not say that the value has ended either, so what is stored stays.
func isFailedLookup(cell string) bool { cell = trim(cell); return cell == "#N/A" || cell == "#NV" }

// spreadsheetError matches what a spreadsheet shows in place of a formula's result.
var spreadsheetError = lazy.Regexp(`^(#(REF!|NAME\?|VALUE!|DIV/0!|NUM!|NULL!|SPILL!|CALC!|ERROR!|BEZUG!|WERT!|ZAHL!|ÜBERLAUF!|##+)|(Err|Fehler):\d{3})$`)

// checkNoError refuses a spreadsheet's error value.
func checkNoError(value string) error {
	if value != "" && strings.ContainsAny(value[:1], "#EF") && spreadsheetError().MatchString(value) {
		return fmt.Errorf("%.32s is a spreadsheet's error: mend the cell", value)
	}
	return nil
}

// plain returns the text that a cell stands for.
func plain(cell string) string {
	cell = trim(cell)
	switch {
	case slices.Contains(placeholders, cell):
		return ""
	case len(cell) > 2 && strings.HasPrefix(cell, `="`) && strings.HasSuffix(cell, `"`): // a formula that keeps leading zeros
		return cell[2 : len(cell)-1]
	}
	if b, ok := fromHex(cell); ok && utf8.Valid(b) {
		return string(b)
	}
	return unguard(cell)
}

// fromHex decodes the form X'4d', in which csvde writes binary values and text that is not ASCII.
func fromHex(cell string) ([]byte, bool) {
	if len(cell) < 3 || !strings.HasPrefix(cell, "X'") || !strings.HasSuffix(cell, "'") {
		return nil, false
	}
	b, err := hex.DecodeString(cell[2 : len(cell)-1])
	return b, err == nil
}

// objectGUID converts csvde's binary GUID, whose first three parts are little-endian, to text.
func objectGUID(cell string) string {
	b, ok := fromHex(trim(cell))
	if !ok || len(b) != len(presence.TenantID{}) {
		return plain(cell)
	}
	slices.Reverse(b[:4])
	slices.Reverse(b[4:6])
	slices.Reverse(b[6:8])
	return presence.TenantID(b).String()
}

var (
	// formula matches the places where a spreadsheet could see the start of a formula: the start of a cell, and the
	// text after a comma or semicolon. A spreadsheet that expects a different separator than the file has would begin a
	// new cell there.
	formula        = lazy.Regexp(`(^|[;,])('*[\s"]*[=+@-])`)
	guardedFormula = lazy.Regexp(`(^|[;,])'('*[\s"]*[=+@-])`)
	// number matches text that a spreadsheet would turn into a number, a date or a time.
	number = lazy.Regexp(`^'*[(.]?\d[\d\s.,:/()%-]*([eE][+-]?\d+)?$`)
	// rounded matches a long number that a spreadsheet has saved in scientific notation.
	rounded = lazy.Regexp(`^\d[.,]\d+E\+\d+$`)
)

// guard adds the apostrophes that make a spreadsheet keep a value as text. unguard removes them.
func guard(value string) string {
	if isReserved(value) {
		return "'" + value
	}
	text := value
	if strings.ContainsAny(value, "=+@-") {
		text = formula().ReplaceAllString(value, "$1'$2")
	}
	if number().MatchString(value) {
		return "'" + text
	}
	return text
}

// isReserved reports whether a cell with this text, apart from apostrophes at its start, would stand for something else.
func isReserved(value string) bool {
	value = strings.TrimLeft(value, "'")
	_, isHex := fromHex(value)
	return isHex || slices.Contains(placeholders, value) || checkNoError(value) != nil
}

func unguard(cell string) string {
	if !strings.Contains(cell, "'") {
		return cell
	}
	if cell[0] == '\'' && isReserved(cell) {
		return cell[1:]
	}
	if cell = guardedFormula().ReplaceAllString(cell, "$1$2"); cell[0] == '\'' && number().MatchString(cell) {
		return cell[1:]
	}
	return cell
}

// checkNotRounded refuses a number whose last digits a spreadsheet has dropped.
func checkNotRounded(value string) error {
	if strings.Contains(value, "E+") && rounded().MatchString(value) {
		return fmt.Errorf("a spreadsheet has rounded this number to %.32s: format the column as text and enter it again", value)
	}
	return nil
}

// address takes a mail address out of the forms "mailto:a@b" and "Name <a@b>".
func address(value string) string {
	if open := strings.IndexByte(value, '<'); open >= 0 && strings.HasSuffix(value, ">") && strings.Count(value, "<") == 1 {
		value = value[open+1 : len(value)-1]
	}
	return strings.TrimPrefix(value, "mailto:")
}

// workerStatus matches what Workday adds to a name. Colleagues must not read it there.
var workerStatus = lazy.Regexp(`( \((On Leave|Terminated|Retired|Contract Ended)\)| \[C\])+$`)

// describedZone matches a time zone as Workday writes it: "GMT-08:00 Pacific Time (Los Angeles)".
var describedZone = lazy.Regexp(`^GMT([+-]\d\d:\d\d)? [^(]+\(([^)]+)\)$`)

// zoneOfCity returns the name of the time zone whose city a description has. It returns any other value unchanged.
func zoneOfCity(value string) string {
	m := describedZone().FindStringSubmatch(value)
	if m == nil {
		return value
	}
	for region := range strings.FieldsSeq("America Europe Asia Australia Africa Pacific Atlantic Indian") {
		if name := region + "/" + strings.ReplaceAll(m[2], " ", "_"); messages.Zone(name) != nil {
			return name
		}
	}
	return value
}

// joined matches the plus sign with which Microsoft 365 joins addresses. A plus sign may also be part of an address.
var joined = lazy.Regexp(`\+([A-Za-z0-9]+:)`)

// addresses returns the mail addresses in a list such as proxyAddresses, which has other kinds of address too, and the
// one that is marked as the primary one.
func addresses(value string) (list []string, primary string) {
	if strings.Contains(value, "+") {
		value = joined().ReplaceAllString(value, ";$1")
	}
	for one := range strings.FieldsFuncSeq(value, func(r rune) bool { return strings.ContainsRune(`;,|[]"`, r) || unicode.IsSpace(r) }) {
		kind, rest, _ := strings.Cut(one, ":")
		if strings.EqualFold(kind, "smtp") {
			one = rest
		}
		if strings.Contains(one, "@") && !strings.Contains(one, ":") {
			if list = append(list, one); kind == "SMTP" {
				primary = one
			}
		}
	}
	return list, primary
}

// loginAddress returns a login name if it is a mail address, or else "". An Entra guest's only looks like one.
func loginAddress(login string) string {
	p, err := directory.Person{User: anybody, Source: directory.CSV, Mail: login}.Clean()
	if err != nil || strings.Contains(strings.ToUpper(login), "#EXT#") {
		return ""
	}
	return p.Mail
}

// anybody is a valid user, for validating a single field.
var anybody, _ = presence.NamedUser(presence.TenantID{1}, "anybody")

// firstOf returns the first entry of a JSON list such as Entra's businessPhones, or else value.
func firstOf(value string) string {
	if value == "[]" || strings.HasPrefix(value, `["`) {
		value, _, _ = strings.Cut(strings.Trim(value, `[]"`), `"`)
	}
	return value
}

// listSeparators separate the groups in a cell. Commas do so only if the whole column has none of these.
const listSeparators = ";|\n"

var errManyGroups = errors.New("has more than " + strconv.Itoa(directory.MaxGroupsOfPerson) + " groups")

// groupNames splits a cell of the groups column. Of a distinguished name it takes the common name.
func groupNames(value string, commas bool) (names []string) {
	separators := listSeparators
	if commas && !isDistinguished(value) {
		separators = ","
	}
	for _, item := range splitEscaped(value, separators) {
		if item = trim(item); strings.HasPrefix(item, "X'") {
			item = plain(item)
		}
		if isDistinguished(item) {
			item = splitEscaped(strings.ReplaceAll(item[len("CN="):], `\\`, `\`), ",")[0] // csvde doubles backslashes
		}
		if item = trim(unescape.Replace(item)); item != "" {
			names = append(names, item)
		}
	}
	return names
}

func isDistinguished(value string) bool { return len(value) > 3 && strings.EqualFold(value[:3], "CN=") }

var (
	escape   = strings.NewReplacer(`\`, `\\`, ";", `\;`, "|", `\|`, "X'", `X\'`)
	unescape = strings.NewReplacer(`\\`, `\`, `\;`, ";", `\|`, "|", `\,`, ",", `\+`, "+", `\#`, "#", `\"`, `"`, `\=`, "=", `\'`, "'")
)

// splitEscaped splits value at the separators that no backslash precedes. The result has at least one item.
func splitEscaped(value, separators string) (items []string) {
	start := 0
	for i := 0; i < len(value); i++ {
		if value[i] == '\\' {
			i++
		} else if strings.IndexByte(separators, value[i]) >= 0 {
			items, start = append(items, value[start:i]), i+1
		}
	}
	return append(items, value[start:])
}
