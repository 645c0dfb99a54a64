//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"rollcall/client"
	"rollcall/internal/testkit"
)

// TestFirstReleaseBesideApplications: in a cluster of an old node and a new one, applications with
// today's SDK watch, follow some users and change a policy. Each asks the old node first. They are
// several, so that both nodes keep lists of some.
func TestFirstReleaseBesideApplications(t *testing.T) {
	t.Run(firstRelease, testFirstReleaseBesideApplications)
}

func testFirstReleaseBesideApplications(t *testing.T) {
	c := startRelease(t, firstRelease, 2).cluster
	ctx, cancel := context.WithTimeout(t.Context(), 4*maxWait)
	defer cancel()
	const tenant, count = "44444444-2222-4333-8444-00000000000a", 8
	var users []string
	for i := range count {
		users = append(users, userMRI(i))
	}
	config := func(i int) client.Config {
		return client.Config{Servers: []string{c.nodes[0].url(""), c.nodes[1].url("")}, Token: client.StaticToken(c.issuer.sign(tenant, appNumber, map[string]any{
			"idtyp": "app", "azp": fmt.Sprint("bot-", i), "roles": []string{"Presence.ReadWrite.All", "Presence.Changes.Read.All", "Presence.Policy.ReadWrite.All"},
		}))}
	}
	done := make(chan error, count)
	for i := range count {
		go func() { done <- noteAndWatch(ctx, config(i), users[i], users) }()
	}
	api, err := client.NewAPI(config(0))
	for range count {
		err = errors.Join(err, <-done)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, u := range users[:2] {
		for change, err := range api.Follow(ctx, client.Feed{Users: []string{u}, After: client.FromStart}) {
			if err != nil || change.User != u {
				t.Errorf("the feed of %s: %+v, %v", u, change, err)
			}
			break
		}
	}
	if p, err := api.UpdatePolicy(ctx, tenant, func(p *client.Policy) { p.PrivacyMode = true }); err != nil || !p.PrivacyMode || !p.LastSeen {
		t.Errorf("the policy: %+v, %v", p, err)
	}
	if end, err := api.FeedEnd(ctx); err != nil || end == "" {
		t.Errorf("the end of the feed: %q, %v", end, err)
	}
}

// noteAndWatch publishes a note for one user, and waits until all have one.
func noteAndWatch(ctx context.Context, cfg client.Config, one string, all []string) error {
	bot, err := client.Dial(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { _ = bot.Close() }() // never fails
	return testkit.Poll(maxWait, func() error {
		err := bot.Watch(ctx, all...)
		if p, _ := bot.Presence(one); p.Note == nil && err == nil {
			_, err = bot.Publish(ctx, client.For{User: one, Source: client.Note{Text: "by a bot"}})
		}
		for _, u := range all {
			if p, _ := bot.Presence(u); p.Note == nil {
				return errors.Join(err, fmt.Errorf("%s is %+v", u, p))
			}
		}
		return nil
	})
}
