package admin

import (
	"cmp"

	"rollcall/internal/clusterdata"
	"rollcall/internal/directory"
	"rollcall/internal/directory/dirstore"
)

// PeopleReport is the response to GET /admin/v1/directory/list.
type PeopleReport struct {
	Total  int             `json:"total"`
	People []*PersonReport `json:"people"`
	Next   string          `json:"next,omitempty"` // the cursor of the next page
}

// listPeople serves GET /admin/v1/directory/list. It leaves out what remains of deleted people.
func (a *directoryRoutes) listPeople(q *query) (*PeopleReport, error) {
	tenant := q.tenant()
	s := a.front.Directory.Of(tenant)
	query := directory.Query{
		Text: q.text("text"), Cursor: q.text("cursor"), Limit: q.limit(), Inactive: true, Count: true,
		Budget: directory.NewBudget(q.request.Context()),
	}
	if err := cmp.Or(q.check(), a.front.Directory.Ready()); err != nil {
		return nil, err
	}
	if s.Counts().Deleted > 0 {
		query.Match = func(p directory.Person) bool { return !p.Inactive || !s.Deleted(p.User) }
	}
	page, err := s.Search(query)
	if err != nil {
		return nil, dirstore.ClientError(err)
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
	r := clusterdata.Of(a.front.Actors).Revocations.OfToken(p.User, "", a.front.Now())
	report.Revoked = r != nil && r.IssuedBefore == 0
	if p.Phone == "" && p.Own.Phone != "" {
		report.Own = append(report.Own, "phone")
	}
	if p.TimeZone == "" && p.Own.TimeZone != "" {
		report.Own = append(report.Own, "timeZone")
	}
	return report
}
