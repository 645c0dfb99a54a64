//go:build long

package clustertest

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"syscall"
	"testing"
)

// TestFirstReleaseShortRecords checks a record that release 0.1.0 stores unreadably: one with a location without type
// and place. Today's program must read it, with all earlier data.
func TestFirstReleaseShortRecords(t *testing.T) {
	t.Run(firstRelease, testFirstReleaseShortRecords)
}

func testFirstReleaseShortRecords(t *testing.T) {
	r := startRelease(t, firstRelease, 1)
	b := &belongings{cluster: r.cluster, tenant: "44444444-2222-4333-8444-000000000009"}
	const people = 4
	say := func(who int, texts ...string) (err error) {
		for _, text := range texts {
			_, failed := fetch(t.Context(), r.cluster.http, r.node.url("/v1/publish"), &request{json: text, token: b.person(who)})
			err = errors.Join(err, failed)
		}
		return err
	}
	for i := range people {
		texts := []string{fmt.Sprintf(`{"source":"note","note":"this is %d"}`, i), `{"source":"location","key":"automatic","locationType":"office","placeId":"room"}`}
		if i%2 == 0 { // whose state changes by itself
			texts = append(texts, `{"source":"app","key":"desk","availability":"Available","activity":"Available","duration":"PT4H"}`)
		}
		if err := say(i, texts...); err != nil {
			t.Fatal(err)
		}
	}
	var refused error // from the first such record on, the release ends whenever it reads one
	for i := range people {
		refused = errors.Join(refused, say(i, `{"source":"location","key":"manual","locationType":"unspecified"}`))
	}
	if err := errors.Join(r.node.signal(syscall.SIGTERM), r.node.wait(drainTime)); err != nil {
		t.Logf("release 0.1.0 has met such a record: %v", err)
	}
	if refused != nil && !strings.Contains(r.node.tail(3000), "stored data is corrupt") {
		t.Fatal(refused)
	}
	r.start(t, today)
	for i := range people {
		if err := say(i, `{"source":"call","key":"talk","parties":2,"duration":"PT1H"}`); err != nil {
			t.Errorf("person %d: %v", i, err)
		}
		text, err := fetch(t.Context(), r.cluster.http, r.node.url("/v1/presence?user="+url.QueryEscape(userMRI(i))), &request{token: b.person(i)})
		if err != nil || !strings.Contains(string(text), fmt.Sprintf("this is %d", i)) || !strings.Contains(string(text), "room") {
			t.Errorf("person %d: %s, %v", i, text, err)
		}
	}
	r.stop(t)
	r.run(t, r.cluster.program, "check", "--data", r.node.data)
}
