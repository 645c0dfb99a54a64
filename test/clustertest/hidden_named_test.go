//go:build integration

package clustertest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

// Openings that tell of changes of the people whom a request names.
const (
	namedEvents  = "GET /v1/events?watch="
	namedChanges = "POST /v1/changes"
)

// follows reports whether an opening returns the states of watchers, which lag a moment behind a change.
func (o *opening) follows() bool {
	return o.name == namedEvents || o.name == namedChanges || o.name == watchedGroup
}

func (a *asker) names(people []*someone) (names []string) {
	for _, p := range people {
		names = append(names, p.nameFor(a.who))
	}
	return names
}

// firstEvents watches people until there is an item of each.
func firstEvents(a *asker, people []*someone) ([]*shownItem, error) {
	names := a.names(people)
	req, err := http.NewRequestWithContext(a.ctx, http.MethodGet, a.node+"/v1/events?watch="+strings.Join(names, ","), nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+a.token)
	res, err := a.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }() // ends the stream
	if res.StatusCode != http.StatusOK {
		text, err := io.ReadAll(res.Body)
		return nil, errors.Join(refused(res.StatusCode, text), err)
	}
	items := make([]*shownItem, len(names))
	for lines := bufio.NewReader(res.Body); slices.Contains(items, nil); {
		line, err := lines.ReadBytes('\n')
		var batch struct{ Items []*shownItem }
		if data, ok := bytes.CutPrefix(line, []byte("data: ")); ok && err == nil {
			err = json.Unmarshal(data, &batch)
		}
		if err := errors.Join(err, keepNewest(items, names, batch.Items...)); err != nil {
			return nil, err
		}
	}
	return items, nil
}

// newestChanges reads the feed of some people. One without a change is offline.
func newestChanges(a *asker, people []*someone) (items []*shownItem, err error) {
	names := a.names(people)
	ask := &request{token: a.token, json: string(encoded(map[string]any{"users": names}))}
	text, err := fetch(a.ctx, a.http, a.node+"/v1/changes?after=start", ask)
	if err != nil {
		return nil, err
	}
	for range names {
		items = append(items, &shownItem{Availability: "Offline", Activity: "Offline"})
	}
	for line := range bytes.Lines(text) {
		var l struct{ Item shownItem }
		if err := errors.Join(json.Unmarshal(line, &l), keepNewest(items, names, &l.Item)); err != nil {
			return nil, fmt.Errorf("%s: %w", line, err)
		}
	}
	return items, nil
}

// keepNewest puts items where their users are in names.
func keepNewest(items []*shownItem, names []string, told ...*shownItem) error {
	for _, i := range told {
		at := slices.Index(names, i.User)
		if at < 0 {
			return fmt.Errorf("%q was not asked for", i.User)
		}
		if items[at] == nil || items[at].Version < i.Version {
			items[at] = i
		}
	}
	return nil
}
