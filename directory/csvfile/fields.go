package csvfile

import (
	"strings"
	"unicode"

	"rollcall/directory"
	"rollcall/internal/lazy"
)

// The fields that code refers to. Operators use the names of all fields in Options.Columns.
const (
	fieldID          = "id"
	fieldDisplayName = "displayName"
	fieldGivenName   = "givenName"
	fieldFamilyName  = "familyName"
	fieldMail        = "mail"
	fieldAddresses   = "addresses"
	fieldUserName    = "userName"
	fieldDepartment  = "department"
	fieldPhone       = "phone"
	fieldMobile      = "mobile" // the phone of a person who has no other
	fieldTimeZone    = "timeZone"
	fieldActive      = "active"
	fieldInactive    = "inactive"
	fieldEmployment  = "employment" // a further status, in which unknown words are kinds of contract
	fieldExpires     = "expires"
	fieldHired       = "hired" // a start after the leaving date shows that the person was hired again
	fieldRehired     = "rehired"
	fieldGroups      = "groups"
)

// field is a part of a person that a column can fill.
type field struct {
	name    string
	headers string                          // the headers that select this field, normalised by headerKey, space-separated, best first
	text    func(*directory.Person) *string // nil if the field is not plain text
}

var fields = []field{
	{fieldID, "externalid objectid objektid oid id userid benutzerid guid uuid entryuuid objectguid",
		func(p *directory.Person) *string { return &p.ExternalID }},
	{fieldDisplayName, "displayname anzeigename fullname userfullname vollstandigername vollername employeename mitarbeitername name cn " +
		"employee mitarbeiter worker legalname payrollname",
		func(p *directory.Person) *string { return &p.DisplayName }},
	{fieldGivenName, "givenname firstname forename vorname preferredfirstname legalfirstname",
		func(p *directory.Person) *string { return &p.GivenName }},
	{fieldFamilyName, "familyname surname lastname sn nachname familienname zuname preferredlastname legallastname",
		func(p *directory.Person) *string { return &p.FamilyName }},
	{fieldMail, "mail email emailaddress mailaddress primaryemail primaryemailaddress workemail businessemail primarysmtpaddress " +
		"emailadresse mailadresse emailgeschaftlich workemailaddress businessemailaddress companyemail emailprimarywork workcontactworkemail",
		func(p *directory.Person) *string { return &p.Mail }},
	{fieldAddresses, "otheraddresses proxyaddresses aliases emailaliases", nil},
	{fieldUserName, "username login loginname benutzername anmeldename userprincipalname upn benutzerprinzipalname samaccountname uid oktausername",
		func(p *directory.Person) *string { return &p.UserName }},
	{"title", "jobtitle employeetitle title position stellenbezeichnung berufsbezeichnung jobtitel funktion job businesstitle jobtitledescription",
		func(p *directory.Person) *string { return &p.Title }},
	{fieldDepartment, "department dept abteilung team bereich homedepartmentdescription",
		func(p *directory.Person) *string { return &p.Department }},
	{fieldPhone, "phone workphone telephonenumber officephone businessphone businessphones phonenumber telephone primaryphone tel " +
		"telefon telefonnummer telefongeschaftlich rufnummer durchwahl extension",
		func(p *directory.Person) *string { return &p.Phone }},
	{fieldMobile, "mobile mobilephone mobilenumber mobilephonenumber workmobile cellphone cell phonemobile mobil mobiltelefon mobilnummer " +
		"handy handynummer telefonmobil", nil},
	{"office", "office officelocation physicaldeliveryofficename location buildingid buro buero standort raum",
		func(p *directory.Person) *string { return &p.Office }},
	{fieldTimeZone, "timezone zeitzone",
		func(p *directory.Person) *string { return &p.TimeZone }},
	{fieldActive, "active accountenabled enabled aktiv aktiviert kontoaktiviert useraccountcontrol accountstatus status oktauserstatus userstatus activestatus", nil},
	{fieldInactive, "inactive disabled suspended blocked blockcredential inaktiv deaktiviert gesperrt", nil},
	{fieldEmployment, "employmentstatus employeestatus workerstatus positionstatus lifecyclestatus assignmentstatus " +
		"mitarbeiterstatus beschaftigungsstatus", nil},
	{fieldExpires, "leavingdate accountexpires accountexpirationdate shadowexpire employeeleavedatetime terminationdate exitdate " +
		"austrittsdatum austritt dateoftermination termdate terminatedon employmentenddate separationdate dateofexit dateofleaving " +
		"lastdayofemployment endofemployment beschaftigungsende " +
		// These come last, because they are earlier during a garden leave, and some systems keep them after a new hire.
		"lastworkingday lastdayofwork lastworkday lastdayworked lastdateworked lastday letzterarbeitstag", nil},
	{fieldHired, "hiredate employeehiredate employmentstartdate startdate dateofhire datehired hiredon dateofjoining joiningdate joindate " +
		"eintrittsdatum eintritt anstelldatum anstellungsdatum einstellungsdatum startdatum beschaftigungsbeginn originalhiredate originalstartdate", nil},
	{fieldRehired, "rehiredate hirerehiredate lasthiredate latesthiredate mostrecenthiredate dateofrehire lateststartdate " +
		"wiedereintritt wiedereintrittsdatum", nil},
	{fieldGroups, "groups group teams gruppen gruppe memberof mitgliedvon", nil},
}

// employeeID fills the id if the file has no other. Tokens do not have it, so it names the user only by the operator's choice.
var employeeID = field{name: fieldID, headers: pairs("employee emp staff personnel associate worker person", "id number no idnumber") +
	pairs("personal mitarbeiter", "nummer nr") + "mitarbeiterid filenumber"}

// pairs returns the headers that consist of one of the first words and one of the second, each followed by a space.
func pairs(firsts, seconds string) string {
	var all strings.Builder
	for first := range strings.FieldsSeq(firsts) {
		for second := range strings.FieldsSeq(seconds) {
			all.WriteString(first + second + " ")
		}
	}
	return all.String()
}

// Headers that get special treatment, as normalised by headerKey.
const (
	headerOwnID       = "rollcallid"         // the user's id, as Write exports it
	headerObjectGUID  = "objectguid"         // Active Directory's id, which is not the one in Entra's tokens
	headerClass       = "objectclass"        // csvde also exports groups and computers
	headerControl     = "useraccountcontrol" // Active Directory's flags
	headerProxies     = "proxyaddresses"     // has the main address too, after SMTP: in capitals
	headerBlocked     = "blockcredential"    // only Microsoft 365 has it
	headerUser        = "user"               // the display name in Okta's reports, and elsewhere often a login name
	headerWorker      = "worker"             // Workday's name, with the person's status after it
	headerRowNumber   = "id"                 // often only numbers the rows
	headerShadow      = "shadowexpire"
	headerLeavingDate = "leavingdate"   // as Write exports it
	headerSlack       = "billingactive" // only Slack has it, whose display name is a nickname
)

// expiryHeaders name the day on which an account expires.
var expiryHeaders = []string{"accountexpires", "accountexpirationdate", headerShadow}

// remark matches what exports add to a header, such as [Required].
var remark = lazy.Regexp(`\[[^\]]*\]|\([^)]*\)`)

// numberSign matches a # after a word. One at the start marks a line as a comment.
var numberSign = lazy.Regexp(`(\pL\W*)#`)

// otherKind matches the remarks that make another column of one, so that "Phone (home)" is not taken for the phone.
var otherKind = lazy.Regexp(`home|priv|person(al\b|lich)|hause|fax|mobil|emergency|notfall|recovery`)

// headerKey reduces a header to its letters and digits, in lower case and without accents, remarks and Okta's prefixes.
// The sign # counts as a word, because "Employee #" is not the column Employee.
func headerKey(header string) string {
	letters := func(text string) string {
		return strings.Map(func(r rune) rune {
			if unicode.IsLetter(r) || unicode.IsDigit(r) {
				return r
			}
			return -1
		}, text)
	}
	header = numberSign().ReplaceAllString(directory.Fold(trim(header)), "${1}number")
	header = remark().ReplaceAllStringFunc(header, func(text string) string {
		if otherKind().MatchString(text) {
			return text
		}
		return ""
	})
	if key := letters(header); knownHeaders[key] {
		return key
	}
	return letters(strings.TrimPrefix(strings.TrimPrefix(header, "user."), "profile."))
}

// knownHeaders holds the headers that are mapped to a field automatically.
var knownHeaders = func() map[string]bool {
	known := map[string]bool{headerOwnID: true}
	for _, f := range fields {
		for header := range strings.FieldsSeq(f.headers) {
			known[header] = true
		}
	}
	return known
}()

// claimField returns the field that holds the value of a token's user claim.
func claimField(claim string) string {
	switch n := (directory.Naming{Names: true, Claim: claim}); {
	case n.ByMail():
		return fieldMail
	case n.ByLogin():
		return fieldUserName
	}
	return fieldID
}
