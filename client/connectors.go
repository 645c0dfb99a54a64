package client

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"rollcall/messages"
)

type (
	// CalendarLink is a link that a person has added, as a connector gets it. Its URL is a secret.
	CalendarLink = messages.CalendarLinkJSON
	// OwnLink describes a calendar link to the person who has added it.
	OwnLink = messages.OwnLinkJSON
	// ConnectorReport is what one process reports about a connector that it runs.
	ConnectorReport = messages.ConnectorReportJSON
	// ConnectorProblem is a connector's problem with one person or several.
	ConnectorProblem = messages.ConnectorProblemJSON
	// OwnConnector describes a connector to one person.
	OwnConnector = messages.OwnConnectorJSON
)

// Connectors makes the requests about calendar links and the status of connectors.
type Connectors struct{ api *API }

// Connectors returns the requests about calendar links and the status of connectors.
func (a *API) Connectors() Connectors { return Connectors{a} }

const ownLinksPath = "/v1/me/calendar-links"

// AddLink adds an iCalendar link for the token's user. If the user has that link already, AddLink returns it.
func (c Connectors) AddLink(ctx context.Context, link string) (added OwnLink, err error) {
	err = c.api.call(ctx, request{method: http.MethodPost, path: ownLinksPath, body: map[string]string{"url": link}}, &added)
	return added, err
}

// MyLinks returns the links of the token's user, the oldest first.
func (c Connectors) MyLinks(ctx context.Context) ([]OwnLink, error) {
	got, err := fetch[struct{ Links []OwnLink }](ctx, c.api, ownLinksPath)
	return got.Links, err
}

// RemoveLink removes a link of the token's user, and the calendar that was published from it.
func (c Connectors) RemoveLink(ctx context.Context, id string) error {
	return c.api.call(ctx, request{method: http.MethodDelete, path: ownLinksPath + "/" + url.PathEscape(id)}, nil)
}

// Mine returns the tenant's connectors, with the problems that concern the token's user.
func (c Connectors) Mine(ctx context.Context) ([]OwnConnector, error) {
	got, err := fetch[struct{ Connectors []OwnConnector }](ctx, c.api, "/v1/me/connectors")
	return got.Connectors, err
}

// Report reports the state of the connector with the given name. Call it after each change, and at least every 30
// seconds. The problems are sent only if the cluster lacks the list with r.ProblemsTag. The token needs
// Presence.Connectors.ReadWrite.All.
func (c Connectors) Report(ctx context.Context, name string, r ConnectorReport) error {
	heartbeat := r
	heartbeat.Problems = nil
	put := request{method: http.MethodPut, path: "/v1/connectors/" + url.PathEscape(name), body: heartbeat}
	var answer struct{ NeedProblems bool }
	if err := c.api.call(ctx, put, &answer); err != nil || !answer.NeedProblems {
		return err
	}
	put.body = r
	return c.api.call(ctx, put, nil)
}

// LinkList is a copy of a tenant's calendar links, which [Connectors.RefreshLinks] keeps up to date. The zero value is
// empty. A LinkList is not safe for concurrent use.
type LinkList struct {
	parts map[string][]CalendarLink // by tag
}

// All returns the links, ordered by ID.
func (l *LinkList) All() []CalendarLink {
	all := slices.Concat(slices.Collect(maps.Values(l.parts))...)
	slices.SortFunc(all, func(a, b CalendarLink) int { return strings.Compare(a.ID, b.ID) })
	return all
}

// maxLinkRequests limits the requests of one refresh. Each brings at least one part, and a node has 32.
const maxLinkRequests = 64

// RefreshLinks brings l up to date, and reports whether it has changed. Only the changed parts of the list are
// transferred, so it is cheap to call every few seconds. After an error l is unchanged. The token needs
// Presence.CalendarLinks.Read.All.
func (c Connectors) RefreshLinks(ctx context.Context, l *LinkList) (changed bool, err error) {
	known := l.parts
	for range maxLinkRequests {
		query := url.Values{"known": {strings.Join(slices.Sorted(maps.Keys(known)), ",")}}
		got, err := fetch[struct{ Parts []messages.LinkPartJSON }](ctx, c.api, "/v1/calendar-links?"+query.Encode())
		if err != nil {
			return false, err
		}
		next := map[string][]CalendarLink{}
		for _, part := range got.Parts {
			if links, ok := known[part.Tag]; ok {
				next[part.Tag] = links
			} else if len(part.Links) > 0 {
				next[part.Tag], changed = part.Links, true
			}
		}
		if known = next; len(next) == len(got.Parts) {
			changed = changed || len(next) != len(l.parts)
			l.parts = next
			return changed, nil
		}
	}
	return false, fmt.Errorf("%w: the list of calendar links stays incomplete", ErrProtocol)
}
