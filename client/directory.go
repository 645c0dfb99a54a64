package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"rollcall/messages"
)

// Person is an entry in the directory of the token's tenant.
type Person = messages.PersonJSON

// Account has the names by which other systems know a [Person].
type Account = messages.AccountJSON

// Group is a group in the directory of the token's tenant.
type Group = messages.GroupJSON

// Me describes the token's user.
type Me struct {
	User      string
	Tenant    string
	UserName  string // the name from which the id is derived; empty if the token has a GUID
	Directory bool   // the tenant's directory is on
	Listed    bool   // the user has an entry; otherwise Person has the claims of the token
	Person    Person
	Groups    []Group
}

// Search selects a page of people or groups. The zero value selects the first 50.
type Search struct {
	Text   string // each word must begin a word of the name, the mail address, or a person's title, department or office
	Cursor string // Page.Next of the previous page
	Limit  int    // at most 500
}

// Page is a part of a list that is sorted by name.
type Page[T any] struct {
	Items []T
	Total int    // the number of matches on all pages
	Next  string // the cursor of the next page; empty on the last page
}

func (s Search) query() string {
	q := url.Values{"q": {s.Text}, "cursor": {s.Cursor}}
	if s.Limit != 0 {
		q.Set("limit", strconv.Itoa(s.Limit))
	}
	return "?" + q.Encode()
}

func fetch[T any](ctx context.Context, a *API, path string) (answer T, err error) {
	err = a.call(ctx, request{method: http.MethodGet, path: path}, &answer)
	return answer, err
}

// Me describes the token's user. It also works while the directory is off.
func (a *API) Me(ctx context.Context) (Me, error) { return fetch[Me](ctx, a, "/v1/me") }

// People searches the directory. An application needs the permission Directory.Read.All for this and the following
// methods. They return an [*Error] with the code "not_found" while the directory is off.
func (a *API) People(ctx context.Context, s Search) (Page[Person], error) {
	return fetch[Page[Person]](ctx, a, "/v1/people"+s.query())
}

// Person returns a person, given by id or mail address, and the person's groups.
func (a *API) Person(ctx context.Context, user string) (Person, []Group, error) {
	path, err := personPath(user)
	if err != nil {
		return Person{}, nil, err
	}
	got, err := fetch[struct {
		Person
		Groups []Group
	}](ctx, a, path)
	return got.Person, got.Groups, err
}

// Photo returns a person's photo: a JPEG, PNG, GIF or WebP file. There is one if Person.Photo is not empty.
func (a *API) Photo(ctx context.Context, user string) ([]byte, error) {
	path, err := personPath(user)
	if err != nil {
		return nil, err
	}
	return fetch[[]byte](ctx, a, path+"/photo")
}

func personPath(user string) (string, error) {
	u, err := parseUser(user, anyTenant)
	return "/v1/people/" + url.PathEscape(u.text), err
}

// Groups searches the groups of the directory.
func (a *API) Groups(ctx context.Context, s Search) (Page[Group], error) {
	return fetch[Page[Group]](ctx, a, "/v1/groups"+s.query())
}

// Group returns the group with the given id.
func (a *API) Group(ctx context.Context, id string) (Group, error) {
	return fetch[Group](ctx, a, "/v1/groups/"+url.PathEscape(id))
}

// Members searches the members of the group with the given id.
func (a *API) Members(ctx context.Context, group string, s Search) (Page[Person], error) {
	return fetch[Page[Person]](ctx, a, "/v1/groups/"+url.PathEscape(group)+"/members"+s.query())
}
