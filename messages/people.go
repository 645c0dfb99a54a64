package messages

// PersonJSON is the JSON form of a person in a tenant's directory. All text is as its source wrote it.
type PersonJSON struct {
	User       string `json:"user"`
	UserName   string `json:"userName,omitempty"` // the name or address by which the request referred to the person
	Name       string `json:"name"`               // the name to show; never empty
	GivenName  string `json:"givenName,omitempty"`
	FamilyName string `json:"familyName,omitempty"`
	Mail       string `json:"mail,omitempty"`
	Title      string `json:"title,omitempty"`
	Department string `json:"department,omitempty"`
	Office     string `json:"office,omitempty"`
	Phone      string `json:"phone,omitempty"`
	TimeZone   string `json:"timeZone,omitempty"` // an IANA name, or an offset such as +01:00
	Photo      string `json:"photo,omitempty"`    // identifies the current photo; empty if there is none

	// Account is set only in the lists of people that an application reads, and only if the person has such names.
	Account *AccountJSON `json:"account,omitempty"`
}

// AccountJSON has the names by which other systems, such as a calendar server, know a person.
type AccountJSON struct {
	Login     string   `json:"login,omitempty"`     // the user name in the directory's source
	Addresses []string `json:"addresses,omitempty"` // mail addresses besides the main one
}

// GroupJSON is the JSON form of a group in a tenant's directory.
type GroupJSON struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	Description string `json:"description,omitempty"`
	Mail        string `json:"mail,omitempty"`
	Members     int    `json:"members"` // the number of active members
}
