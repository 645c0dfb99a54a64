package csvfile

import (
	"regexp"
	"strings"
	"unicode"

	"rollcall/internal/directory"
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
	fieldTimeZone    = "timeZone"
	fieldActive      = "active"
	fieldInactive    = "inactive"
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
	{fieldDisplayName, "displayname anzeigename fullname vollstandigername vollername employeename mitarbeitername name cn employee mitarbeiter",
		func(p *directory.Person) *string { return &p.DisplayName }},
	{fieldGivenName, "givenname firstname forename vorname",
		func(p *directory.Person) *string { return &p.GivenName }},
	{fieldFamilyName, "familyname surname lastname sn nachname familienname zuname",
		func(p *directory.Person) *string { return &p.FamilyName }},
	{fieldMail, "mail email emailaddress mailaddress primaryemail primaryemailaddress workemail businessemail primarysmtpaddress " +
		"emailadresse mailadresse emailgeschaftlich",
		func(p *directory.Person) *string { return &p.Mail }},
	{fieldAddresses, "otheraddresses proxyaddresses aliases emailaliases", nil},
	{fieldUserName, "username login loginname benutzername anmeldename userprincipalname upn benutzerprinzipalname samaccountname uid",
		func(p *directory.Person) *string { return &p.UserName }},
	{"title", "jobtitle employeetitle title position stellenbezeichnung berufsbezeichnung jobtitel funktion",
		func(p *directory.Person) *string { return &p.Title }},
	{fieldDepartment, "department dept abteilung team bereich",
		func(p *directory.Person) *string { return &p.Department }},
	{fieldPhone, "phone workphone telephonenumber officephone businessphone businessphones phonenumber telephone primaryphone tel " +
		"telefon telefonnummer telefongeschaftlich rufnummer durchwahl extension",
		func(p *directory.Person) *string { return &p.Phone }},
	{"office", "office officelocation physicaldeliveryofficename location buildingid buro buero standort raum",
		func(p *directory.Person) *string { return &p.Office }},
	{fieldTimeZone, "timezone zeitzone",
		func(p *directory.Person) *string { return &p.TimeZone }},
	{fieldActive, "active accountenabled enabled aktiv aktiviert kontoaktiviert useraccountcontrol accountstatus status", nil},
	{fieldInactive, "inactive disabled suspended blocked blockcredential inaktiv deaktiviert gesperrt", nil},
	{fieldGroups, "groups group memberof teams gruppen gruppe mitgliedvon", nil},
}

// Headers that get special treatment, as normalised by headerKey.
const (
	headerOwnID      = "rollcallid"         // the user's id, as Write exports it
	headerObjectGUID = "objectguid"         // Active Directory's id, which is not the one in Entra's tokens
	headerClass      = "objectclass"        // csvde also exports groups and computers
	headerControl    = "useraccountcontrol" // Active Directory's flags
)

// remark matches what exports add to a header, such as [Required].
var remark = regexp.MustCompile(`\[[^\]]*\]|\([^)]*\)`)

// headerKey reduces a header to its letters and digits, in lower case and without accents and remarks.
func headerKey(header string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return r
		}
		return -1
	}, directory.Fold(remark.ReplaceAllString(header, "")))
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

// claimFields maps a token's user claim to the field that holds its value. Other claims are assumed to hold an id.
var claimFields = map[string]string{
	"email": fieldMail, "mail": fieldMail,
	"upn": fieldUserName, "preferred_username": fieldUserName, "username": fieldUserName, "user_name": fieldUserName,
	"unique_name": fieldUserName, "cognito:username": fieldUserName,
}
