package sim

import (
	"context"
	"time"

	"rollcall/client"
)

// These steady people and this watcher use the room in special ways. The ordinary judges see if that goes wrong.
const (
	withPhone      = numProbed     // also has a phone in the room, whose data is older
	withGrant      = numProbed + 1 // enters with a second token
	grantedWatcher = 0             // listens with a second token
)

// grantLife makes a room's token expire several times in a simulation.
const grantLife = 40 * time.Second

// tokens returns a source of the account's tokens, whose claim sees allows the given rooms.
func (t *tenant) tokens(a account, life time.Duration, rooms ...string) func(context.Context) (string, error) {
	return func(context.Context) (string, error) {
		sees := map[string]any{"users": "*", "groups": "*", "rooms": rooms}
		return t.signFor(life, map[string]any{"sub": a.guid, "oid": a.guid, "idtyp": "user", "scp": "Presence.ReadWrite", "sees": sees}), nil
	}
}

// withdrawTokens withdraws an account's tokens now and then, as a backend does whenever a user's rights change.
func (w *world) withdrawTokens(d dice, a account, note func(format string, args ...any)) {
	for {
		w.awaitTurn(d, 25, 50)
		server := pick(d, w.servers...)
		note("has the tokens withdrawn at %v%s", server, outcome(attempt(func(ctx context.Context) error {
			return w.api(w.tenant.appToken, server).WithdrawBefore(ctx, a.id, time.Now().Truncate(time.Second)) // the nodes' clocks differ
		})))
	}
}

// carryPhone enters the room with a second device, which publishes nothing and keeps losing its connection.
func (p *person) carryPhone(d dice) {
	w := p.world
	note := func(format string, args ...any) { p.note("(phone) "+format, args...) }
	phone := w.newTerminal(client.Config{Token: client.StaticToken(p.token), Endpoint: "phone"}, d.IntN(len(w.servers)), note)
	must(phone.EnterRoom(context.Background(), roomName, client.RoomOptions{Data: "older", Size: client.CountOnly}))
	time.Sleep(time.Second)
	go func() {
		for {
			w.awaitTurn(d, 4, 20)
			phone.process.Disconnect()
		}
	}()
}
