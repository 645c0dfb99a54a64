package client_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"time"

	"rollcall/client"
	"rollcall/gateway/front"
	"rollcall/messages"
	"rollcall/presence"
)

func ExampleAPI_Read() {
	server, token, stop := exampleNode()
	defer stop()
	ctx := context.Background()

	api := must(client.NewAPI(client.Config{Server: server, Token: token("bot")}))
	must(api.Publish(ctx, client.For{User: alice, Source: onThePhone}))
	for _, p := range must(api.Read(ctx, alice, bob)) {
		fmt.Println(shownBy(p))
	}
	// Output:
	// Busy InACall
	// Offline Offline
}

// The feed has every change of Alice, including those made while the program was not reading.
func ExampleAPI_Follow() {
	server, token, stop := exampleNode()
	defer stop()
	ctx := context.Background()

	api := must(client.NewAPI(client.Config{Server: server, Token: token("bot")}))
	saved := must(api.FeedEnd(ctx)) // a real program keeps it in a file or a database
	must(api.Publish(ctx, client.For{User: alice, Source: client.Note{Text: "at lunch"}}))
	must(api.Publish(ctx, client.For{User: bob, Source: client.Note{Text: "on a train"}}))
	must(api.Publish(ctx, client.For{User: alice, Source: client.Note{Text: "back"}}))

	feed := client.Feed{Users: []string{alice}, After: saved, Checkpoint: func(token string) { saved = token }}
	for change, err := range api.Follow(ctx, feed) {
		check(err)
		if fmt.Println(change.Note.Text); change.Note.Text == "back" {
			break
		}
	}
	// Output:
	// at lunch
	// back
}

func ExampleAPI_Block() {
	server, token, stop := exampleNode()
	defer stop()
	ctx := context.Background()
	asAlice := must(client.NewAPI(client.Config{Server: server, Token: token("alice")}))
	asBob := must(client.NewAPI(client.Config{Server: server, Token: token("bob")}))
	must(asAlice.Publish(ctx, onThePhone))

	check(asAlice.Block(ctx, bob))
	fmt.Println(must(asAlice.Blocked(ctx)), must(asBob.Read(ctx, alice))[0].Availability)

	check(asAlice.Unblock(ctx, bob))
	fmt.Println(must(asAlice.Blocked(ctx)), must(asBob.Read(ctx, alice))[0].Availability)
	// Output:
	// [8:orgid:b0b00000-6c1f-4f0e-a9be-000000000002] Offline
	// [] Busy
}

func ExampleAPI_SetSettings() {
	server, token, stop := exampleNode()
	defer stop()
	ctx := context.Background()

	api := must(client.NewAPI(client.Config{Server: server, Token: token("alice")}))
	fmt.Println(must(api.Settings(ctx)).LastSeen)
	check(api.SetSettings(ctx, client.Settings{LastSeen: false}))
	fmt.Println(must(api.Settings(ctx)).LastSeen)
	// Output:
	// true
	// false
}

func ExampleAPI_SetPlan() {
	server, token, stop := exampleNode()
	defer stop()
	ctx := context.Background()

	api := must(client.NewAPI(client.Config{Server: server, Token: token("alice")}))
	must(api.Publish(ctx, client.App{Key: "desk", Availability: presence.Available}))
	end := time.Now().Add(time.Hour).Truncate(time.Second)
	check(api.SetPlan(ctx, client.Plan{ID: "audit", End: end, Availability: presence.Busy, ShowEnd: true}))
	fmt.Println(must(api.Plans(ctx))[0].ID, must(api.Times(ctx, alice)).FreeAt.Equal(end))

	check(api.CancelPlan(ctx, "audit"))
	fmt.Println(len(must(api.Plans(ctx))))
	// Output:
	// audit true
	// 0
}

func ExampleAPI_SetWorkingHours() {
	server, token, stop := exampleNode()
	defer stop()
	ctx := context.Background()

	api := must(client.NewAPI(client.Config{Server: server, Token: token("alice")}))
	inThreeDays := time.Now().AddDate(0, 0, 3).Weekday().String()
	check(api.SetWorkingHours(ctx, client.WorkingHours{
		TimeZone: "Europe/Berlin", Periods: []client.Period{{Days: []string{inThreeDays}, Start: "09:00", End: "17:00"}},
	}))
	fmt.Println(must(api.WorkingHours(ctx)).TimeZone, must(api.Read(ctx, alice))[0].OutsideWorkingHours)
	// Output: Europe/Berlin true
}

func ExampleAPI_Agree() {
	server, token, stop := exampleNode()
	defer stop()
	ctx := context.Background()

	api := must(client.NewAPI(client.Config{Server: server, Token: token("alice")}))
	check(api.Agree(ctx, true))
	fmt.Println(must(api.Privacy(ctx)).Agreed)
	// Output: true
}

// Fields that the function does not change keep their values.
func ExampleAPI_UpdatePolicy() {
	server, token, stop := exampleNode()
	defer stop()
	ctx := context.Background()

	api := must(client.NewAPI(client.Config{Server: server, Token: token("bot")}))
	must(api.UpdatePolicy(ctx, tenant, func(p *client.Policy) {
		p.PrivacyMode = true
		p.AwayAfter = 20 * time.Minute
		p.Quotas["endpoints"] = 5
	}))
	p := must(api.Policy(ctx, tenant))
	fmt.Println(p.PrivacyMode, p.IdleAfter, p.AwayAfter, p.Quotas["endpoints"])
	// Output: true 5m0s 20m0s 5
}

// While a user moves between nodes, a request may be refused with "moved", here twice by a proxy. The API retries, so
// the caller does not notice.
func ExamplePost_moved() {
	server, token, stop := exampleNode()
	defer stop()
	var requests atomic.Int32
	node := httputil.NewSingleHostReverseProxy(must(url.Parse(server)))
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) <= 2 {
			front.WriteError(w, messages.ErrMoved)
			return
		}
		node.ServeHTTP(w, r)
	}))
	defer proxy.Close()

	_, err := client.Post(context.Background(), client.Config{Server: proxy.URL, Token: token("alice")}, onThePhone)
	fmt.Println(err, requests.Load())
	// Output: <nil> 3
}
