package teams

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"rollcall/presence"
)

const (
	lookups = 8 // concurrent requests for object ids
	// lookupTime is how long a round may begin lookups. The others wait for the next round, so that polling goes on.
	lookupTime = 2 * time.Second
	// lookUpAgain is the time after which a person who was not found is looked up again.
	lookUpAgain = time.Hour
)

var (
	errNoObjectID = errors.New("the user id is not an object id of Entra: set find-by: address")
	errNotAtEntra = errors.New("no account at Entra has this person's user name or mail address")
	errAmbiguous  = errors.New("several accounts at Entra have this person's mail address")

	objectID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
)

// findIDs gives object ids to the people who have none.
func (m *mirror) findIDs(ctx context.Context, people []*person) error {
	people = slices.DeleteFunc(slices.Clone(people), func(p *person) bool { return p.id != "" || time.Now().Before(p.retryAt) })
	beginning, stop := context.WithTimeout(ctx, lookupTime)
	defer stop()
	return each(beginning, m.env, lookups, people, func(p *person) error {
		id, problem, err := m.findID(ctx, p)
		if err != nil {
			stop()
			return err
		}
		if p.id, p.retryAt = id, (time.Time{}); problem != nil {
			p.retryAt = time.Now().Add(lookUpAgain)
		}
		m.env.Status.Report(p.user, "", problem)
		return nil
	})
}

// findID returns a person's object id, or why they have none. The principal name counts before the mail address.
func (m *mirror) findID(ctx context.Context, p *person) (id string, problem, err error) {
	if m.FindBy == byID {
		if id = strings.ToLower(strings.TrimPrefix(p.user, "8:orgid:")); !objectID.MatchString(id) || derivesFromName(p.user) {
			return "", errNoObjectID, nil
		}
		return id, nil, nil
	}
	for _, by := range [][2]string{{"userPrincipalName", p.login}, {"mail", p.mail}, {"userPrincipalName", p.mail}} {
		if !strings.Contains(by[1], "@") {
			continue
		}
		var answer struct{ Value []struct{ ID string } }
		query := url.Values{"$select": {"id"}, "$filter": {by[0] + " eq '" + strings.ReplaceAll(by[1], "'", "''") + "'"}}
		switch err := m.graph.call(ctx, "User.ReadBasic.All", "/users?"+strings.ReplaceAll(query.Encode(), "+", "%20"), nil, &answer); {
		case answered(err, http.StatusBadRequest): // Graph cannot compare this text
		case err != nil:
			return "", nil, err
		case len(answer.Value) > 1:
			return "", errAmbiguous, nil
		case len(answer.Value) == 1:
			return strings.ToLower(answer.Value[0].ID), nil, nil
		}
	}
	return "", errNotAtEntra, nil
}

// derivesFromName reports whether the node has computed a user's id from a name. Entra's ids are random.
func derivesFromName(mri string) bool {
	id, ok := presence.OrgID(mri)
	return ok && presence.IsNameGUID(id)
}
