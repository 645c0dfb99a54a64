package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"time"
)

const (
	sentAtHeader = "Rollcall-Sent-At"
	timeHeader   = "Rollcall-Time"

	// maxSampleAge is the age of the clock's sample at which a write asks for the time first.
	maxSampleAge = 10 * time.Minute
	// noTimePause is how long writes go without a timestamp after a server has failed to report its time.
	noTimePause = time.Minute
)

// sentAt returns the timestamp for a write that is about to be sent, and asks the node for the time if necessary. It
// returns 0 if the node does not report its time, as is the case with older nodes.
func (a *API) sentAt(ctx context.Context, to *gateway, token string) (int64, error) {
	if !a.clock.sampledWithin(maxSampleAge, time.Now()) {
		a.mu.Lock()
		paused := time.Now().Before(a.askTimeAt)
		a.mu.Unlock()
		if paused {
			return 0, nil
		}
		sample, err := a.askTime(ctx, to, token)
		if err != nil {
			return 0, err
		}
		if sample <= 0 {
			a.mu.Lock()
			a.askTimeAt = time.Now().Add(noTimePause)
			a.mu.Unlock()
			return 0, nil
		}
		a.clock.observe(sample, time.Now())
	}
	return a.clock.next(time.Now()), nil
}

// askTime returns a node's time, or 0 if the response has none. An error means that the node is unreachable or shutting
// down; a proxy reports that with 502, 503 or 504.
func (a *API) askTime(ctx context.Context, to *gateway, token string) (int64, error) {
	resp, err := a.roundTrip(ctx, to, token, request{method: http.MethodGet, path: "/v1/time"})
	if err != nil {
		return 0, err
	}
	defer func() { _ = resp.Body.Close() }()
	switch resp.StatusCode {
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		if err := refused(to.server, resp); perhapsElsewhere(err) {
			return 0, err
		}
		return 0, nil
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxFrame))
	if err != nil {
		return 0, unreached(to.server, err)
	}
	var answer struct{ Time int64 }
	if valid := resp.StatusCode == http.StatusOK && json.Unmarshal(text, &answer) == nil; !valid {
		return 0, nil
	}
	return answer.Time, nil
}

// observeTime updates the clock from the time header of a response, if there is one.
func (a *API) observeTime(h http.Header) {
	if sample, err := strconv.ParseInt(h.Get(timeHeader), 10, 64); err == nil {
		a.clock.observe(sample, time.Now())
	}
}
