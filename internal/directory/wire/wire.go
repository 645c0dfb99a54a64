// Package wire converts the entries of a directory to the form that clients get. It decides which fields leave the
// node: a source's own keys and attributes never do.
package wire

import (
	"rollcall/internal/directory"
	"rollcall/messages"
)

// Person returns the JSON form of p for a caller in p's tenant.
func Person(p directory.Person) messages.PersonJSON {
	return messages.PersonJSON{
		User: p.User.MRI, Name: p.Name(), GivenName: p.GivenName, FamilyName: p.FamilyName, Mail: p.Mail,
		Title: p.Title, Department: p.Department, Office: p.Office, Phone: p.Phone, TimeZone: p.TimeZone, Photo: p.Photo,
	}
}

// PersonWithAccount is like Person, but adds the names by which a connector finds p in another system. They are left
// out unless an administrator maintains the entry, because a user may be able to choose the name in their token.
func PersonWithAccount(p directory.Person) messages.PersonJSON {
	out := Person(p)
	if p.Source.Listed() && (p.UserName != "" || len(p.Addresses) > 0) {
		out.Account = &messages.AccountJSON{Login: p.UserName, Addresses: p.Addresses}
	}
	return out
}

// Group returns the JSON form of g.
func Group(g directory.Group) messages.GroupJSON {
	return messages.GroupJSON{ID: g.ID, Name: g.Name, Description: g.Description, Mail: g.Mail, Members: g.Members}
}
