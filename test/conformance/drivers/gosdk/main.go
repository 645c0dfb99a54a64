// Command gosdk lets the conformance suite drive the Go SDK. It does what an app would do, and makes up for nothing that
// the SDK lacks.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"rollcall/client"
	"rollcall/presence"
)

type command struct {
	Do, TokenURL, Endpoint, Device string
	Availability, Activity, Room   string
	Servers, Users                 []string
	Seconds                        int
	On                             bool
}

type event map[string]any

type app struct {
	encoding client.Encoding
	client   *client.Client
	watched  []string
	rooms    map[string]*client.Room
	readers  sync.WaitGroup

	mu  sync.Mutex
	out *json.Encoder
}

func main() {
	inJSON := flag.Bool("json", false, "send frames in JSON instead of protobuf")
	flag.Parse()
	a := &app{rooms: map[string]*client.Room{}, out: json.NewEncoder(os.Stdout)}
	if *inJSON {
		a.encoding = client.JSON
	}
	a.say(event{"can": []string{"quiet", "rooms"}})
	for input := json.NewDecoder(os.Stdin); ; {
		var c command
		if input.Decode(&c) != nil {
			break
		}
		if err := a.do(c); err != nil {
			slog.Warn(c.Do, "error", err)
		}
	}
	if a.client != nil {
		_ = a.client.Close() // it returns no error
	}
	a.readers.Wait()
}

func (a *app) say(e event) {
	a.mu.Lock()
	defer a.mu.Unlock()
	_ = a.out.Encode(e) // the suite has ended, and so will the input
}

func (a *app) do(c command) error {
	// The SDK keeps a state and a list after their caller has stopped waiting, so the next command need not wait for a connection.
	brief, stop := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer stop()
	patient, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	switch c.Do {
	case "connect":
		return a.connect(c)
	case "publish":
		return a.publish(brief, c)
	case "watch":
		gone := slices.DeleteFunc(a.watched, func(user string) bool { return slices.Contains(c.Users, user) })
		a.watched = c.Users
		return errors.Join(a.client.Unwatch(brief, gone...), a.client.Watch(brief, c.Users...))
	case "used":
		a.client.Active()
	case "background":
		return a.client.Background(patient, time.Duration(c.Seconds)*time.Second)
	case "foreground":
		a.client.Wake()
	case "signOut":
		defer a.say(event{"ended": "signed out"}) // a closed client calls no callback
		return a.client.SignOut(patient)
	case "quiet":
		a.client.SetQuiet(c.On)
	case "enterRoom":
		return a.enterRoom(patient, c.Room)
	case "leaveRoom":
		a.rooms[c.Room].Leave()
	default:
		return errors.New("unknown command")
	}
	return nil
}

func (a *app) connect(c command) error {
	device, err := presence.ParseDevice(c.Device)
	if err != nil {
		return err
	}
	a.client, err = client.New(client.Config{
		Servers: c.Servers, Endpoint: c.Endpoint, Device: device, Encoding: a.encoding, Log: slog.Default(),
		Token: func(ctx context.Context) (string, error) { return fetch(ctx, c.TokenURL) },
		OnChange: func(p client.Presence) {
			a.say(event{"user": p.UserName, "availability": p.Availability.String(), "activity": p.Activity.String()})
		},
		OnState: func(s client.State) {
			if s.Status == client.Ended {
				a.say(event{"ended": fmt.Sprint(s.Err)})
			} else {
				a.say(event{"connected": s.Status == client.Connected})
			}
		},
	})
	return err
}

func (a *app) publish(ctx context.Context, c command) error {
	availability, err := presence.ParseAvailability(c.Availability)
	if err != nil {
		return err
	}
	activity, err := presence.ParseActivity(c.Activity)
	if err != nil {
		return err
	}
	_, err = a.client.Publish(ctx, client.Device{Availability: availability, Activity: activity})
	return err
}

func (a *app) enterRoom(ctx context.Context, name string) error {
	room, err := a.client.EnterRoom(ctx, name, client.RoomOptions{})
	if err != nil {
		return err
	}
	a.rooms[name] = room
	a.readers.Go(func() {
		for view := range room.Views() {
			members := []string{}
			for _, m := range view.Members {
				members = append(members, m.User)
			}
			a.say(event{"room": name, "members": members})
		}
	})
	return nil
}

func fetch(ctx context.Context, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("no token: %s", response.Status)
	}
	token, err := io.ReadAll(response.Body)
	return string(token), err
}
