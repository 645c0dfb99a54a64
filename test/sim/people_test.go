package sim

import (
	"context"
	"fmt"
	"time"

	"rollcall/client"
	"rollcall/presence"
)

// The first people connect once and never change, so nothing repairs a wrong view of them. The last ones also block
// watchers and withdraw their consent, so only the audit can judge them.
const (
	numSteady    = 6
	firstPrivate = numPeople - 4
)

// person is a user with one device at a time.
type person struct {
	account
	world *world
	index int
	dice  dice
	room  *client.Room // nil outside the room

	// These fields are guarded by world.mu.
	terminal     *terminal
	present      bool                  // the device has published, and has not left
	availability presence.Availability // what it has last tried to publish
	roomData     string                // empty outside the room
	changed      time.Duration         // when any of these last changed
	departure    *departure            // nil unless the device has left
}

func (w *world) newPerson(i int) *person {
	return &person{account: w.tenant.newAccount(w.dice, i), world: w, index: i, dice: w.dice.split()}
}

func (p *person) note(format string, args ...any) {
	p.world.timeline.add(p.index, "p%d %s", p.index, fmt.Sprintf(format, args...))
}

func (p *person) change(f func()) {
	p.world.locked(func() {
		f()
		p.changed = p.world.now()
	})
}

func (p *person) live() {
	w, d := p.world, p.dice
	if p.index >= firstPrivate {
		go p.restrict(d.split())
	}
	switch p.index {
	case withPhone:
		p.carryPhone(d.split())
	case withGrant:
		go w.withdrawTokens(d.split(), p.account, p.note)
	}
	for endpoint := "laptop"; ; {
		p.connect(endpoint)
		if p.index < numSteady || p.index >= numPeople-2 {
			return
		}
		for w.awaitTurn(d, 4, 25); d.oneIn(2); w.awaitTurn(d, 4, 25) {
			pick(d, p.publish, p.publish, p.writeNote, p.useRoom, p.useRoom, p.reconnect, p.loseSignal)()
		}
		if d.oneIn(6) { // a reload
			p.leave(closes)
			d.sleep(0.1, 4)
		} else {
			p.leave(pick(d, closes, closes, fallsSilent, fallsSilent, signsOut, signsOut, sleeps))
			for p.lingers() {
				time.Sleep(time.Second)
			}
			w.awaitTurn(d, 4, 30)
			endpoint = pick(d, "laptop", "desktop")
		}
		p.switchOff()
	}
}

func (p *person) connect(endpoint string) {
	w := p.world
	p.note("opens the %s", endpoint)
	c := client.Config{Token: client.StaticToken(p.token), Endpoint: endpoint}
	if p.index == withGrant {
		c.Token = w.tenant.tokens(p.account, time.Hour)
	}
	t := w.newTerminal(c, p.dice.IntN(len(w.servers)), p.note)
	p.change(func() {
		if p.departure != nil {
			p.departure.until = w.now()
		}
		p.terminal, p.departure, p.room, p.roomData = t, nil, nil, ""
	})
	if p.index < numQuiet {
		room, err := t.EnterRoom(context.Background(), quietRoom, client.RoomOptions{Size: client.CountOnly})
		p.note("is in the quiet room: %t%s", room != nil, outcome(err))
	}
	p.publish()
	if !p.dice.oneIn(3) || p.index == withPhone || p.index == withGrant {
		p.useRoom()
	}
}

// publish chooses a state that does not fade, and repeats it until it is acknowledged.
func (p *person) publish() {
	a := pick(p.dice, presence.Busy, presence.DoNotDisturb, presence.BeRightBack, presence.Away)
	p.change(func() { p.availability = a })
	for ; ; time.Sleep(time.Second) {
		version, err := p.terminal.Publish(context.Background(), client.Device{Availability: a})
		if p.note("has published %v %v%s", a, version, outcome(err)); err == nil {
			p.change(func() { p.present = true })
			return
		}
	}
}

func (p *person) writeNote() {
	text := fmt.Sprint("note", p.dice.IntN(1000))
	p.note("has written %s%s", text, outcome(attempt(func(ctx context.Context) error {
		_, err := p.terminal.Publish(ctx, client.Note{Text: text})
		return err
	})))
}

// useRoom enters the room, changes the member's data, or leaves.
func (p *person) useRoom() {
	number, leaves := p.dice.IntN(1000), p.dice.oneIn(2)
	data, err := fmt.Sprint(number), error(nil)
	switch {
	case p.room == nil:
		o := client.RoomOptions{Data: number, Size: client.CountOnly}
		if p.index == withGrant {
			o.Grant = p.world.tenant.tokens(p.account, grantLife, roomName)
		}
		err = attempt(func(ctx context.Context) (err error) {
			p.room, err = p.terminal.EnterRoom(ctx, roomName, o)
			return err
		})
	case leaves:
		p.room.Leave()
		p.room = nil
	default:
		err = p.room.SetData(number)
	}
	if p.room == nil {
		data = ""
	}
	p.change(func() { p.roomData = data })
	p.note("is in the room: %t %s%s", p.room != nil, data, outcome(err))
}

func (p *person) reconnect() {
	p.note("loses its connection")
	p.terminal.process.Disconnect()
}

func (p *person) loseSignal() {
	p.note("has no signal")
	p.world.net.Unplug(p.terminal.process.IP, true)
	p.dice.sleep(1, 20)
	p.world.net.Unplug(p.terminal.process.IP, false)
	p.note("has a signal again")
}

func (p *person) leave(how manner) {
	w, t := p.world, p.terminal
	p.note("%s", how)
	d := &departure{person: p.index, how: how, at: w.now(), until: never}
	heard := false
	p.change(func() {
		heard = t.connection().up && how != fallsSilent
		p.present, p.departure = false, d
		w.history.departures = append(w.history.departures, d)
	})
	var err error
	switch {
	case !heard:
		w.net.Unplug(t.process.IP, true)
	case how == signsOut:
		err = attempt(t.SignOut)
	case how == sleeps:
		err = attempt(t.Sleep)
	}
	if err != nil {
		p.note("gives up%s", outcome(err))
	}
	w.locked(func() { d.heard, d.took = heard && err == nil, w.now()-d.at })
	if how != sleeps || !d.heard {
		p.switchOff()
	}
}

func (p *person) switchOff() {
	check(p.terminal.Close())
	p.terminal.process.Kill()
}

// lingers reports whether the device has left, and its grace runs or a watcher still shows it.
func (p *person) lingers() bool {
	w := p.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.departure == nil {
		return false
	}
	for _, views := range w.history.sightings[p.index] {
		for _, seen := range views {
			if online(seen.at(w.now())) {
				return true
			}
		}
	}
	return w.now() <= w.history.due(p.departure)
}

// restrict blocks and unblocks watchers, and gives and withdraws consent, at any node.
func (p *person) restrict(d dice) {
	w := p.world
	for {
		w.awaitTurn(d, 4, 20)
		server, x, on := pick(d, w.servers...), w.watchers[(p.index+d.IntN(2))%numWatchers], d.oneIn(2)
		api := w.api(p.token, server)
		what, request := fmt.Sprint("blocks w", x.index), func(ctx context.Context) error { return api.Block(ctx, x.id) }
		if d.oneIn(3) {
			what, request = "agrees", func(ctx context.Context) error { return api.Agree(ctx, on) }
		} else if !on {
			request = func(ctx context.Context) error { return api.Unblock(ctx, x.id) }
		}
		p.note("%s at %v: %t%s", what, w.nodeAt(server), on, outcome(attempt(request)))
	}
}
