package messages

// GroupMemberJSON is a member of a watched group in the JSON subprotocol.
type GroupMemberJSON struct {
	Person   PersonJSON `json:"person"`
	Presence ItemJSON   `json:"presence"`
}

// ProtoMember returns a member of a watched group for the binary subprotocol.
func ProtoMember(p *PersonJSON, it *PresenceItem) *GroupMember {
	return &GroupMember{
		Presence: it, Name: p.Name, GivenName: p.GivenName, FamilyName: p.FamilyName, Mail: p.Mail, Title: p.Title,
		Department: p.Department, Office: p.Office, Phone: p.Phone, TimeZone: p.TimeZone, Photo: p.Photo,
	}
}

// Person returns the member's entry in the directory.
func (x *GroupMember) Person() PersonJSON {
	return PersonJSON{
		User: x.GetPresence().GetUser(), Name: x.Name, GivenName: x.GivenName, FamilyName: x.FamilyName, Mail: x.Mail, Title: x.Title,
		Department: x.Department, Office: x.Office, Phone: x.Phone, TimeZone: x.TimeZone, Photo: x.Photo,
	}
}
