package graph

import (
	"net/http"
	"strings"

	"rollcall/gateway/auth/devissuer"
	"rollcall/gateway/front"
	"rollcall/messages"
)

// person is Graph's user resource, with the properties that Graph returns by default.
type person struct {
	Context           string   `json:"@odata.context,omitempty"`
	BusinessPhones    []string `json:"businessPhones"`
	DisplayName       string   `json:"displayName"`
	GivenName         string   `json:"givenName"`
	JobTitle          string   `json:"jobTitle"`
	Mail              string   `json:"mail"`
	MobilePhone       *string  `json:"mobilePhone"`
	OfficeLocation    *string  `json:"officeLocation"`
	PreferredLanguage *string  `json:"preferredLanguage"`
	Surname           string   `json:"surname"`
	PrincipalName     string   `json:"userPrincipalName"`
	ID                string   `json:"id"`
}

func personOf(p devissuer.Person) person {
	return person{
		BusinessPhones: []string{}, DisplayName: p.DisplayName, GivenName: p.GivenName, JobTitle: p.JobTitle,
		Mail: p.Mail, Surname: p.Surname, PrincipalName: p.Mail, ID: p.ID,
	}
}

// directory returns an error unless the demo directory is enabled and the caller may read it. Its people are fictional,
// so any presence scope is enough.
func (a *API) directory(c *call) error {
	if !a.demo {
		return &problem{
			status: http.StatusNotImplemented, code: codeNotImplemented, detail: front.ErrNotFound.Code,
			text: "This node has no directory of users: it serves their presence alone.",
		}
	}
	if c.caller.Scopes == 0 {
		return &problem{
			status: http.StatusForbidden, code: codeDenied, detail: messages.ErrForbidden.Code,
			text: "Insufficient privileges to complete the operation.",
		}
	}
	return nil
}

func (a *API) getMe(c *call) (answer, error) {
	u, err := c.subject()
	if err != nil {
		return answer{}, err
	}
	id, _ := u.GUID()
	return a.person(c, id)
}

func (a *API) getUser(c *call) (answer, error) { return a.person(c, c.id) }

// person returns the profile of a user in the caller's tenant, found by id or user principal name.
func (a *API) person(c *call, id string) (answer, error) {
	if err := a.directory(c); err != nil {
		return answer{}, err
	}
	selected, err := c.selection(userProperties)
	if err != nil {
		return answer{}, err
	}
	for _, p := range devissuer.Demo {
		if p.Tenant == c.caller.Tenant && (strings.EqualFold(p.ID, id) || strings.EqualFold(p.Mail, id)) {
			found := personOf(p)
			found.Context = c.base + "/$metadata#users/$entity"
			return answer{status: http.StatusOK, body: selected.of(found)}, nil
		}
	}
	return answer{}, noUser(id)
}

func (a *API) listUsers(c *call) (answer, error) {
	if err := a.directory(c); err != nil {
		return answer{}, err
	}
	selected, err := c.selection(userProperties)
	if err != nil {
		return answer{}, err
	}
	people := []any{}
	for _, p := range devissuer.Demo {
		if p.Tenant == c.caller.Tenant {
			people = append(people, selected.of(personOf(p)))
		}
	}
	return c.list("users", people)
}

// getPhoto always returns ImageNotFound: no user has a photo.
func (a *API) getPhoto(*call) (answer, error) {
	return answer{}, &problem{
		status: http.StatusNotFound, code: codeNoImage, detail: front.ErrNotFound.Code,
		text: "There is no photo of this user.",
	}
}
