package google

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"rollcall/client"
	"rollcall/internal/base/parse"
	"rollcall/internal/connectors/calendars"
	"rollcall/internal/connectors/calendars/remote"
	"rollcall/presence"
)

// BatchSize returns the number of calendars that Google accepts in one query.
func (*source) BatchSize() int { return 50 }

type period struct{ Start, End time.Time }

// freeBusy is Google's answer for one calendar.
type freeBusy struct {
	Busy   []period
	Errors []reason
}

func (s *source) Fetch(ctx context.Context, w calendars.Window, requests []calendars.Request) []calendars.Result {
	results := make([]calendars.Result, len(requests))
	// shared is an error of the service as a whole, not of one person. Once it is set, all remaining people get that
	// error without a further request.
	answers, shared := s.query(ctx, w, requests)
	for i, r := range requests {
		if shared != nil {
			results[i].Err = shared
			continue
		}
		reading, err := s.read(ctx, w, r.Location, answers[strings.ToLower(r.Location)])
		_, throttled := remote.Throttled(err)
		if _, unreachable := errors.AsType[*remote.RequestError](err); throttled || unreachable {
			shared = err
		}
		results[i] = calendars.Result{Reading: reading, Err: err}
	}
	return results
}

// query returns the busy periods of a batch, by address in lower case.
func (s *source) query(ctx context.Context, w calendars.Window, requests []calendars.Request) (map[string]*freeBusy, error) {
	items := make([]map[string]string, len(requests))
	for i, r := range requests {
		items[i] = map[string]string{"id": r.Location}
	}
	var answer struct{ Calendars map[string]*freeBusy }
	err := s.client.JSON(ctx, s.token, s.api+"/freeBusy", map[string]any{"timeMin": w.From, "timeMax": w.To, "items": items}, &answer)
	byAddress := map[string]*freeBusy{}
	for address, one := range answer.Calendars {
		byAddress[strings.ToLower(address)] = one
	}
	return byAddress, err
}

// read makes one person's calendar from their busy periods and, if configured, their status events.
func (s *source) read(ctx context.Context, w calendars.Window, address string, answer *freeBusy) (*calendars.Reading, error) {
	switch {
	case answer == nil:
		return nil, errors.New("the answer of Google omits this person")
	case len(answer.Errors) == 0:
	case answer.Errors[0].Reason == "notFound":
		return nil, calendars.NoCalendarError("Google has no calendar with this person's address, or it is not shared")
	default:
		return nil, fmt.Errorf("the calendar is not available (%s)", cmp.Or(remote.SafeCode(answer.Errors[0].Reason), "no reason"))
	}
	reading := &calendars.Reading{}
	if s.StatusEvents {
		entries, err := s.statusEvents(ctx, w, address)
		if notAllowed(err) {
			reading.Warning = fmt.Errorf("out-of-office and focus time are not recognized: %w", err)
		} else if err != nil {
			return nil, err
		}
		reading.Entries = entries
	}
	// Google's busy periods include out-of-office and focus time, which are not meetings. Cut those out.
	busy := answer.Busy
	for _, e := range reading.Entries {
		busy = without(busy, e)
	}
	for _, p := range busy {
		if e, counts := calendars.Busy(p.Start, p.End); counts {
			reading.Entries = append(reading.Entries, e)
		}
	}
	return reading, nil
}

// notAllowed reports whether err means that the service account may not read a person's events.
func notAllowed(err error) bool {
	_, throttled := remote.Throttled(err)
	_, signIn := errors.AsType[*remote.TokenError](err)
	return !throttled && (remote.HasStatus(err, http.StatusForbidden, http.StatusNotFound) ||
		signIn && remote.HasStatus(err, http.StatusBadRequest, http.StatusUnauthorized))
}

// without returns the parts of the periods that lie outside an entry.
func without(periods []period, e client.Entry) (rest []period) {
	for _, p := range periods {
		if !p.Start.Before(e.End) || !p.End.After(e.Start) {
			rest = append(rest, p)
			continue
		}
		if p.Start.Before(e.Start) {
			rest = append(rest, period{p.Start, e.Start})
		}
		if p.End.After(e.End) {
			rest = append(rest, period{e.End, p.End})
		}
	}
	return rest
}

// maxPages is the maximum number of pages of one person's status events. A page has up to 250.
const maxPages = 8

var eventKinds = map[string]presence.EntryKind{"outOfOffice": presence.OutOfOffice, "focusTime": presence.Focus}

// eventTime is the start or end of an event. It has either a time or a date.
type eventTime struct {
	DateTime time.Time
	Date     string
}

func (t eventTime) in(zone string) (time.Time, error) {
	if !t.DateTime.IsZero() {
		return t.DateTime, nil
	}
	location, err := parse.Zone(zone)
	if err != nil {
		return time.Time{}, err
	}
	return time.ParseInLocation(time.DateOnly, t.Date, location)
}

// statusEvents returns a person's out-of-office and focus time.
func (s *source) statusEvents(ctx context.Context, w calendars.Window, address string) (entries []client.Entry, err error) {
	query := url.Values{
		"eventTypes": {"outOfOffice", "focusTime"}, "singleEvents": {"true"}, "maxResults": {"250"},
		"timeMin": {w.From.Format(time.RFC3339)}, "timeMax": {w.To.Format(time.RFC3339)},
		"fields": {"nextPageToken,timeZone,items(eventType,status,start,end)"},
	}
	for range maxPages {
		var page struct {
			NextPageToken, TimeZone string
			Items                   []struct {
				EventType, Status string
				Start, End        eventTime
			}
		}
		if err := s.client.JSON(ctx, s.tokenOf(address), s.api+"/calendars/primary/events?"+query.Encode(), nil, &page); err != nil {
			return nil, err
		}
		for _, item := range page.Items {
			kind, known := eventKinds[item.EventType]
			if !known || item.Status == "cancelled" {
				continue
			}
			start, startErr := item.Start.in(page.TimeZone)
			end, endErr := item.End.in(page.TimeZone)
			if startErr != nil || endErr != nil {
				return nil, remote.ErrMalformed
			}
			entries = append(entries, client.Entry{Kind: kind, Start: start, End: end})
		}
		if page.NextPageToken == "" {
			return entries, nil
		}
		query.Set("pageToken", page.NextPageToken)
	}
	return nil, fmt.Errorf("the calendar has more than %d pages of out-of-office and focus time", maxPages)
}
