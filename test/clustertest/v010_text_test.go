//go:build long

package clustertest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"syscall"
	"testing"

	"rollcall/presence"
)

// TestFirstReleaseText: notes of several lines and the longest session ids, which
// release 0.1.0 refuses, are copied to its node all the same, and whole when
// that has today's program.
func TestFirstReleaseText(t *testing.T) {
	t.Run(firstRelease, testFirstReleaseText)
}

func testFirstReleaseText(t *testing.T) {
	buildRelease(t, firstRelease)
	c, err := newCluster(newNetwork(t), t.TempDir(), &script{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.close(); err != nil {
			t.Error(err)
		}
	})
	c.releases["n2"] = firstRelease
	if err := c.form(2); err != nil {
		t.Fatal(err)
	}
	today, old := c.nodes[0], c.nodes[1]
	const tenant, people = "44444444-2222-4333-8444-00000000000a", 12
	noteOf := func(i int) string { return fmt.Sprintf("back at %d\r\nor later\n\tcall Bob\v!", i) }
	for i := range people {
		note, err := json.Marshal(noteOf(i))
		if err != nil {
			t.Fatal(err)
		}
		for _, body := range []string{
			fmt.Sprintf(`{"source":"app","key":%q,"availability":"Away","duration":"PT4H"}`, strings.Repeat("k", 128)),
			fmt.Sprintf(`{"source":"note","note":%s}`, note),
		} {
			text, err := fetch(t.Context(), c.http, today.url("/v1/publish"), &request{json: body, token: c.issuer.userToken(tenant, i)})
			if err != nil || !strings.Contains(string(text), `"durability":2`) {
				t.Errorf("%s: %s, %v", body, text, err)
			}
		}
	}
	shows := func(n *node, as func(string) string) {
		t.Helper()
		for person := range people {
			text, err := fetch(t.Context(), c.http, n.url("/v1/presence?user="+url.QueryEscape(userMRI(person))), &request{token: c.issuer.userToken(tenant, person)})
			var got struct {
				Items []struct {
					Availability string
					Note         struct{ Content string }
				}
			}
			if err := errors.Join(err, json.Unmarshal(text, &got)); err != nil {
				t.Fatal(err)
			}
			if i := got.Items[0]; i.Availability != "Away" || as(i.Note.Content) != noteOf(person) {
				t.Errorf("%s shows %+v", n.name, i)
			}
		}
	}
	shows(today, func(s string) string { return s })
	shows(old, presence.ReadNote)
	if err := errors.Join(old.signal(syscall.SIGTERM), old.wait(drainTime)); err != nil {
		t.Fatal(err)
	}
	delete(c.releases, "n2")
	if err := errors.Join(old.start(c.programOf(old)), c.agreed(maxWait)); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.nodes {
		shows(n, func(s string) string { return s })
	}
}
