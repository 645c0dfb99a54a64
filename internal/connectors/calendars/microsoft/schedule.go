package microsoft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"rollcall/client"
	"rollcall/internal/base/parse"
	"rollcall/internal/connectors/calendars"
	"rollcall/internal/connectors/calendars/remote"
	"rollcall/presence"
)

type source struct {
	graph  string // the base URL of Graph, without a version
	client *remote.Client
	token  remote.Token
}

// BatchSize returns the number of schedules that Graph accepts in one request.
func (*source) BatchSize() int { return 20 }

const errNoMailbox = calendars.NoCalendarError("Microsoft 365 has no mailbox with this person's address")

var errOmitted = errors.New("the answer of Microsoft 365 omits this person")

// Fetch asks for the schedules of a batch of people. Graph requires the request to be addressed to some mailbox. Fetch
// uses the first person's, which spreads the load, because Graph throttles each mailbox separately.
func (s *source) Fetch(ctx context.Context, w calendars.Window, requests []calendars.Request) []calendars.Result {
	results := map[string]calendars.Result{} // by address in lower case
	var open []string
	for _, r := range requests {
		if address := strings.ToLower(r.Location); !slices.Contains(open, address) {
			open = append(open, address)
		}
	}
	mailboxes := slices.Clone(open)
	var failure error
	for len(open) > 0 && len(mailboxes) > 0 {
		schedules, err := s.getSchedule(ctx, mailboxes[0], open, w)
		if unusableMailbox(err) {
			if remote.HasStatus(err, http.StatusForbidden) {
				failure = err
			}
			failure, mailboxes = cmp.Or[error](failure, errNoMailbox), mailboxes[1:]
			continue
		}
		failure = err
		before := len(open)
		for _, one := range schedules {
			if i := slices.Index(open, strings.ToLower(one.ScheduleID)); i >= 0 {
				results[open[i]] = one.result()
				open = slices.Delete(open, i, i+1)
			}
		}
		// If the answer was only a first page, the next request asks for the remaining people.
		if len(open) == before {
			break
		}
	}
	out := make([]calendars.Result, len(requests))
	for i, r := range requests {
		result, ok := results[strings.ToLower(r.Location)]
		if !ok {
			result.Err = cmp.Or(failure, errOmitted)
		} else if result.Reading != nil {
			// Give each request its own copy of the reading, because two people may have the same address.
			own := *result.Reading
			own.Entries, result.Reading = slices.Clone(own.Entries), &own
		}
		out[i] = result
	}
	return out
}

// unusableMailbox reports whether Graph has refused the mailbox to which a request was addressed.
func unusableMailbox(err error) bool {
	_, signIn := errors.AsType[*remote.TokenError](err)
	e, ok := errors.AsType[*remote.StatusError](err)
	return ok && !signIn && e.Code != "" && (e.Status == http.StatusNotFound || e.Status == http.StatusForbidden)
}

func (s *source) getSchedule(ctx context.Context, mailbox string, addresses []string, w calendars.Window) ([]schedule, error) {
	request := map[string]any{
		"schedules": addresses,
		"startTime": dateTime{w.From.UTC().Format(timeLayout), "UTC"},
		"endTime":   dateTime{w.To.UTC().Format(timeLayout), "UTC"},
		// The connector does not use the availability view in the answer. The longest possible interval, a day, keeps
		// that view short.
		"availabilityViewInterval": 1440,
	}
	var answer struct{ Value []schedule }
	address := s.graph + "/v1.0/users/" + url.PathEscape(mailbox) + "/calendar/getSchedule"
	if err := s.client.JSON(ctx, &s.token, address, request, &answer); err != nil {
		return nil, err
	}
	return answer.Value, nil
}

const timeLayout = "2006-01-02T15:04:05"

// dateTime is Graph's resource dateTimeTimeZone.
type dateTime struct {
	DateTime string `json:"dateTime"`
	TimeZone string `json:"timeZone"`
}

func (d dateTime) time() (time.Time, error) {
	zone, err := parse.Zone(d.TimeZone)
	if err != nil {
		return time.Time{}, err
	}
	return time.ParseInLocation(timeLayout, strings.TrimSuffix(d.DateTime, "Z"), zone)
}

// schedule is Graph's resource scheduleInformation.
type schedule struct {
	ScheduleID    string
	ScheduleItems []struct {
		Status     string
		Start, End dateTime
	}
	Error *struct{ ResponseCode string }
}

// unknownRecipient has the codes with which Exchange says that it does not know an address.
var unknownRecipient = []string{"ErrorMailRecipientNotFound", "MailRecipientNotFoundException", "5009"}

func (s *schedule) result() calendars.Result {
	switch {
	case s.Error != nil && slices.Contains(unknownRecipient, s.Error.ResponseCode):
		return calendars.Result{Err: errNoMailbox}
	case s.Error != nil:
		return calendars.Result{Err: fmt.Errorf("the schedule is not available (%s)", cmp.Or(remote.SafeCode(s.Error.ResponseCode), "no code"))}
	case s.ScheduleItems == nil:
		return calendars.Result{Err: errOmitted}
	}
	reading, skipped := &calendars.Reading{}, 0
	for _, item := range s.ScheduleItems {
		start, startErr := item.Start.time()
		end, endErr := item.End.time()
		if startErr != nil || endErr != nil {
			skipped++
			continue
		}
		switch strings.ToLower(item.Status) {
		case "oof":
			reading.Entries = append(reading.Entries, client.Entry{Kind: presence.OutOfOffice, Start: start, End: end})
		case "busy", "tentative":
			if e, counts := calendars.Busy(start, end); counts {
				reading.Entries = append(reading.Entries, e)
			}
		}
	}
	if skipped > 0 {
		reading.Warning = fmt.Errorf("events that were skipped because their times are unreadable: %d", skipped)
	}
	return calendars.Result{Reading: reading}
}
