package admin

import (
	"cmp"

	"rollcall/directory"
	"rollcall/persistence/table/dirstore"
	"rollcall/persistence/table/revocation"
	"rollcall/presence"
)

// PeopleReport is the response to GET /admin/v1/directory/list.
type PeopleReport struct {
	Total  int             `json:"total"`
	People []*PersonReport `json:"people"`
	Next   string          `json:"next,omitempty"` // the cursor of the next page
}

// listPeople serves GET /admin/v1/directory/list. It has what remains of a deleted person only if the text is
// their id or the name in their tokens.
func (a *directoryRoutes) listPeople(q *query) (*PeopleReport, error) {
	tenant := q.tenant()
	s := a.front.Directory.Of(tenant)
	query := directory.Query{
		Text: q.text("text"), Cursor: q.text("cursor"), Limit: q.limit(), Inactive: true, NoDeleted: true, Count: true,
		Budget: directory.NewBudget(q.request.Context()),
	}
	if page := q.number("page", directory.MaxPeople); page > 1 {
		query.Offset = (page - 1) * query.Limit
	}
	if err := cmp.Or(q.check(), a.front.Directory.Ready()); err != nil {
		return nil, err
	}
	page, err := s.Search(query)
	if err != nil {
		return nil, dirstore.ClientError(err)
	}
	if u, err := a.names.user(query.Text, tenant.String()); err == nil && s.Deleted(u) && query.Cursor == "" && query.Offset == 0 {
		deleted, _ := s.Person(u)
		page.Items, page.Total = append(page.Items, deleted), page.Total+1
	}
	q.audit("directory listed", "tenant", tenant.String(), "people", len(page.Items))
	report := &PeopleReport{Total: page.Total, People: []*PersonReport{}, Next: page.Next}
	for i := range page.Items {
		report.People = append(report.People, a.reportWithAccess(s, &page.Items[i]))
	}
	return report, nil
}

// reportWithAccess is like personReport, and also says whether the person is locked out.
func (a *directoryRoutes) reportWithAccess(s *directory.Snapshot, p *directory.Person) *PersonReport {
	report := personReport(p, s.GroupsOf(p.User))
	report.Revoked = a.lockedOut(s, p.User)
	report.Deleted = s.Deleted(p.User)
	if p.Phone == "" && p.Own.Phone != "" {
		report.Own = append(report.Own, "phone")
	}
	if p.TimeZone == "" && p.Own.TimeZone != "" {
		report.Own = append(report.Own, "timeZone")
	}
	return report
}

// lockedOut reports whether all tokens of a person are revoked, under their present id or a former one.
func (a *directoryRoutes) lockedOut(s *directory.Snapshot, u presence.UserID) bool {
	subject := revocation.Subject{User: u, Aliases: directory.AliasesOf(s, u, "")}
	return a.front.Actors.Data.Revocations.ValidFrom(revocation.Token, subject).EndsAll()
}
