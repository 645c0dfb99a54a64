//go:build long

package clustertest

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"rollcall/client"
	"rollcall/internal/testkit"
	"rollcall/presence"
)

// calendarUsers are users without a device, each in a tenant of their own. Each node of the cluster owns one of them.
type calendarUsers struct {
	*release
	t     *testing.T
	users []*crossWriter // in the order of the nodes that own them
}

// TestReleaseKeyedCalendars upgrades the last node of release 0.2.0, rolls it back and upgrades it again.
func TestReleaseKeyedCalendars(t *testing.T) {
	t.Run(secondRelease, testReleaseKeyedCalendars)
}

func testReleaseKeyedCalendars(t *testing.T) {
	c := &calendarUsers{release: startRelease(t, secondRelease, 3), t: t}
	for i, n := range c.cluster.nodes {
		w, err := newCrossWriter(t.Context(), c.cluster, n, i)
		c.must(err)
		c.users = append(c.users, w)
	}
	old, current := c.cluster.nodes[0], c.cluster.nodes[1]
	c.publish(old, "", "outOfOffice", 0)
	c.refusedWhileMixed(old, current)
	c.show("OutOfOffice", "OutOfOffice", "OutOfOffice")

	c.restartAs(today)
	for _, w := range c.users {
		_, err := c.cluster.ask(w.ctx, current.url(w.policyPath()), &request{method: http.MethodPut, json: `{"withoutDevice":true}`, token: w.app()})
		c.must(err)
	}
	c.publish(current, "", "meeting", 24*time.Hour)
	c.publish(current, "work", "meeting", 3*time.Second)
	c.stop(t) // hands the first user over, whose meeting then begins although nobody asks for the user
	c.must(testkit.Poll(maxWait, func() error {
		lines, err := c.users[0].feed(t.Context(), current, feedStart)
		if err == nil && !strings.Contains(fmt.Sprint(lines), "InAMeeting") {
			err = fmt.Errorf("the feed has no meeting: %v", lines)
		}
		return err
	}))

	c.run(t, releasedProgram(secondRelease, "node"), "check", "--data", old.data)
	c.start(t, secondRelease)
	c.show("Offline", "InAMeeting", "InAMeeting")
	c.refusedWhileMixed(old, current)
	c.publish(old, "", "focus", 0)
	c.show("Offline", "Focusing", "Focusing")

	c.restartAs(today)
	c.show("Focusing", "Focusing", "Focusing")
	c.publish(old, "", "focus", 24*time.Hour)
	c.show("InAMeeting", "InAMeeting", "InAMeeting")
}

func (c *calendarUsers) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *calendarUsers) restartAs(commit string) {
	c.t.Helper()
	c.stop(c.t)
	c.start(c.t, commit)
}

// publish gives every user a calendar with one entry of an hour, which begins after the given time.
func (c *calendarUsers) publish(through *node, key, kind string, after time.Duration) {
	c.t.Helper()
	start := time.Now().Add(after)
	body := fmt.Sprintf(`{"source":"calendar","key":%q,"entries":[{"kind":%q,"start":%q,"end":%q}]}`,
		key, kind, start.Format(time.RFC3339), start.Add(time.Hour).Format(time.RFC3339))
	for _, w := range c.users {
		c.must(w.publish(w.ctx, through, w.who, body))
	}
}

// show waits until every node shows the users with the given activities.
func (c *calendarUsers) show(activities ...string) {
	c.t.Helper()
	for _, n := range c.cluster.nodes {
		for i, w := range c.users {
			c.must(testkit.Poll(maxWait, func() error {
				text, err := c.cluster.ask(w.ctx, n.url("/v1/presence?user="+userMRI(w.who)), &request{token: w.person(w.who)})
				if err == nil && !strings.Contains(string(text), `"activity":"`+activities[i]+`"`) {
					err = fmt.Errorf("%s shows user %d as %s, want %s", n.name, i, text, activities[i])
				}
				return err
			}))
		}
	}
}

// refusedWhileMixed checks that neither kind of gateway accepts a keyed calendar, and that the setting is refused.
func (c *calendarUsers) refusedWhileMixed(old, current *node) {
	c.t.Helper()
	w := c.users[0]
	calendar := client.Calendar{Key: "other", Entries: []client.Entry{{Kind: presence.Meeting, Start: time.Now(), End: time.Now().Add(time.Hour)}}}
	for _, n := range []*node{old, current} {
		cfg := client.Config{Servers: []string{n.url("")}, Token: client.StaticToken(w.person(w.who)), HTTP: c.cluster.http}
		socket, err := client.Dial(w.ctx, cfg)
		c.must(err)
		_, overSocket := socket.Publish(w.ctx, calendar)
		c.must(socket.Close())
		_, overHTTP := client.Post(w.ctx, cfg, calendar)
		for _, err := range []error{overSocket, overHTTP} {
			if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != "older_member" {
				c.t.Errorf("a keyed calendar through %s: got %v, want older_member", n.name, err)
			}
		}
	}
	_, err := fetch(w.ctx, c.cluster.http, current.url(w.policyPath()), &request{method: http.MethodPut, json: `{"withoutDevice":true}`, token: w.app()})
	if !strings.Contains(fmt.Sprint(err), "older_member") {
		c.t.Errorf("withoutDevice: got %v, want older_member", err)
	}
}
