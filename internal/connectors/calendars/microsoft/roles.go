package microsoft

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"net/url"
	"slices"
	"strings"
	"time"

	"rollcall/internal/connectors/calendars"
	"rollcall/internal/connectors/classify"
)

// maxPages is the maximum number of pages of one person's events.
const maxPages = 8

var errLongView = errors.New("the list of events is too long, or continues at another server")

// event is the part of Graph's resource event that a schedule lacks, and what identifies it there.
type event struct {
	Subject        string
	Start, End     dateTime
	IsOrganizer    bool
	HideAttendees  bool
	Organizer      participant
	Attendees      []participant
	ResponseStatus struct{ Response string }

	start, end time.Time
}

type participant struct {
	Type         string
	EmailAddress struct{ Address string }
}

// role returns the owner's role. An invitation that hides its attendees, or does not name the owner among them, may have
// gone to any number of people.
func (e *event) role(owner calendars.Account) classify.Role {
	others, named := 0, false
	for _, a := range e.Attendees {
		switch address := a.EmailAddress.Address; {
		case a.Type == "resource" || strings.EqualFold(address, e.Organizer.EmailAddress.Address):
		case !e.IsOrganizer && owner.Has(address):
			named = true
		default:
			others++
		}
	}
	if !e.IsOrganizer && (e.HideAttendees || !named) {
		return classify.Guest
	}
	return classify.RoleOf(e.IsOrganizer, others)
}

// standing is the owner's role in an event, and their answer.
type standing struct {
	role                 classify.Role
	declined, unanswered bool
}

var eventSeed = maphash.MakeSeed()

// addRoles adds the owner's role and answer to the events of a schedule, if the rules need them. An event whose role
// stays unknown loses its title, because it may be a colleague's invitation. mailbox may be empty. After a fault it adds
// the roles of the last reading, and returns the fault.
func (s *source) addRoles(ctx context.Context, owner calendars.Account, mailbox string, w calendars.Window, events []classify.Event, kept *memory) (err error) {
	var view map[string][]event
	if mailbox != "" && slices.ContainsFunc(events, func(e classify.Event) bool { return s.NeedsRole(e.Title) }) {
		if view, err = s.calendarView(ctx, mailbox, w); unusableMailbox(err) {
			err = nil
		} else if err != nil {
			err = fmt.Errorf("the titles of new events are not read: %w", err)
		}
	}
	roles := map[uint64]standing{}
	for i := range events {
		e := &events[i]
		key := maphash.String(eventSeed, fmt.Sprint(e.Start.Unix(), e.End.Unix(), " ", e.Title))
		is, known := kept.roles[key]
		if found := closest(view[e.Title], e); found != nil {
			answer := found.ResponseStatus.Response
			is = standing{found.role(owner), answer == "declined", answer == "notResponded" || answer == "none"}
		} else if !known || err == nil {
			e.Title = ""
			continue
		}
		if e.Role, e.Declined, e.Unanswered = is.role, is.declined, is.unanswered; s.NeedsRole(e.Title) {
			roles[key] = is
		}
	}
	kept.roles = roles
	return err
}

// closest returns the event whose times are nearest to e's, or nil. A schedule has no ids, and its times may differ for
// an all-day event or at the edge of the window.
func closest(events []event, e *classify.Event) (found *event) {
	distance := func(v *event) time.Duration { return v.start.Sub(e.Start).Abs() + v.end.Sub(e.End).Abs() }
	for i := range events {
		if v := &events[i]; v.start.Before(e.End) && v.end.After(e.Start) && (found == nil || distance(v) < distance(found)) {
			found = v
		}
	}
	return found
}

// calendarView returns the events of a mailbox by their subject.
func (s *source) calendarView(ctx context.Context, mailbox string, w calendars.Window) (map[string][]event, error) {
	next := mailbox + "/calendarView?" + url.Values{
		"startDateTime": {w.From.Format(time.RFC3339)}, "endDateTime": {w.To.Format(time.RFC3339)},
		"$select": {"subject,start,end,isOrganizer,organizer,attendees,hideAttendees,responseStatus"}, "$top": {"250"},
	}.Encode()
	view := map[string][]event{}
	for pages := 0; next != ""; pages++ {
		if pages == maxPages || !strings.HasPrefix(next, s.graph.URL+"/") { // the token must go to no other server
			return nil, errLongView
		}
		var page struct {
			Value []event
			Next  string `json:"@odata.nextLink"`
		}
		if err := s.graph.JSON(ctx, next, nil, &page); err != nil {
			return nil, err
		}
		for _, e := range page.Value {
			var startErr, endErr error
			e.start, startErr = e.Start.time()
			if e.end, endErr = e.End.time(); startErr == nil && endErr == nil {
				view[e.Subject] = append(view[e.Subject], e)
			}
		}
		next = page.Next
	}
	return view, nil
}
