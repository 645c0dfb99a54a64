package sim

import (
	"context"
	"fmt"
	"time"

	"rollcall/client"
	"rollcall/presence"
)

// The first people connect once and never change, so nothing repairs a wrong view of them. The last ones also block
// watchers and withdraw their consent.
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
	present      bool // the device has published, and has not left
	inBackground bool
	statement
	departure *departure // nil unless the device has left
}

func (w *world) newPerson(i int) *person {
	return &person{account: w.tenant.newAccount(w.dice, i), world: w, index: i, dice: w.dice.split()}
}

func (p *person) note(format string, args ...any) {
	p.world.timeline.add(p.index, "p%d %s", p.index, fmt.Sprintf(format, args...))
}

// connection returns the state of the device's connection, which counts once it has published. world.mu must be held.
func (p *person) connection() connection {
	c := p.terminal.connection()
	if p.inBackground {
		return connection{node: c.node}
	}
	if !p.present {
		c.knocks = p.departure == nil && (c.knocks || c.up)
		c.up, c.unaware = false, false
	}
	return c
}

func (p *person) live() {
	w, d := p.world, p.dice
	if p.index >= firstPrivate {
		go p.restrict(d.split())
	}
	if p.isMobile() {
		p.usePhone()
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
			pick(d, p.publish, p.publish, p.writeNote, p.useRoom, p.useRoom, p.reconnect, p.loseSignal, p.loseUplink)()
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
	p.world.locked(func() {
		if p.departure != nil {
			p.departure.until = w.now()
		}
		p.terminal, p.departure, p.room, p.roomData = t, nil, nil, ""
	})
	if p.index%3 != 0 {
		t.setQuiet(!p.dice.oneIn(4))
		go t.changeAttention(p.dice.split())
	}
	if p.index < numProbed {
		room, err := t.EnterRoom(context.Background(), probedRoom, client.RoomOptions{Size: client.CountOnly})
		p.note("is in the probed room: %t%s", room != nil, outcome(err))
	}
	p.publish()
	if !p.dice.oneIn(3) && !p.isMobile() || p.index == withPhone || p.index == withGrant {
		p.useRoom()
	}
}

// publish chooses a state that does not fade, and repeats it until it is acknowledged.
func (p *person) publish() {
	a := pick(p.dice, presence.Busy, presence.DoNotDisturb, presence.BeRightBack, presence.Away)
	p.world.locked(func() { p.availability = a })
	for ; ; time.Sleep(time.Second) {
		version, err := p.terminal.Publish(context.Background(), client.Device{Availability: a})
		if p.note("has published %v %v%s", a, version, outcome(err)); err == nil {
			p.world.locked(func() { p.present = true })
			return
		}
	}
}

// writeNote sets or clears the note, on the device's connection or by HTTP at any node.
func (p *person) writeNote() {
	text := pick(p.dice, fmt.Sprint("note", p.dice.IntN(1000)), fmt.Sprint("memo", p.dice.IntN(1000)), unset)
	if p.dice.oneIn(2) {
		p.postNote(pick(p.dice, p.world.servers...), text)
		return
	}
	end := p.world.begin(noteOf(p.index), text)
	err := attempt(func(ctx context.Context) error {
		_, err := p.terminal.Publish(ctx, noteSource(text))
		return err
	})
	var at *member
	p.world.locked(func() { at = p.terminal.tried })
	end(at, err)
}

func (p *person) postNote(at *member, text string) {
	p.write(at, noteOf(p.index), text, func(ctx context.Context, api *client.API) error {
		_, err := api.Publish(ctx, noteSource(text))
		return err
	})
}

func noteSource(text string) client.Source {
	if text == unset {
		return client.Cleared{Source: client.Note{}}
	}
	return client.Note{Text: text}
}

// write makes a request of the person at a node, which gives an element a value.
func (p *person) write(at *member, e element, value string, request func(context.Context, *client.API) error) {
	end := p.world.begin(e, value)
	end(at, attempt(func(ctx context.Context) error { return request(ctx, p.world.api(p.token, at)) }))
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
	p.world.locked(func() { p.roomData = data })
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

// loseUplink lets the device hear its gateway, which does not hear the device.
func (p *person) loseUplink() {
	var gateway *member
	p.world.locked(func() { gateway = p.terminal.gateway })
	p.note("cannot reach %v", gateway)
	p.world.net.CutOneWay(p.terminal.process.IP, gateway.ip, true)
	p.dice.sleep(10, 50)
	p.world.net.CutOneWay(p.terminal.process.IP, gateway.ip, false)
	p.note("reaches %v again", gateway)
}

func (p *person) leave(how manner) {
	w, t := p.world, p.terminal
	p.note("%s", how)
	d := &departure{person: p.index, how: how, at: w.now(), until: never}
	heard := false
	p.world.locked(func() {
		heard = t.connection().up && how != fallsSilent
		if c := p.connection(); c.up { // it may have connected since the last tick
			w.history.at(w.now()).devices[p.index] = c
		}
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
		if at := pick(d, w.servers...); d.oneIn(3) {
			p.agree(at, d.oneIn(2))
		} else {
			p.block(at, w.watchers[(p.index+d.IntN(2))%firstFollower], d.oneIn(2))
		}
	}
}

func (p *person) agree(at *member, on bool) {
	p.write(at, consentOf(p.index), switched(on), func(ctx context.Context, api *client.API) error { return api.Agree(ctx, on) })
}

func (p *person) block(at *member, x *watcher, on bool) {
	p.write(at, blockOf(p.index, x.index), switched(on), func(ctx context.Context, api *client.API) error {
		if on {
			return api.Block(ctx, x.id)
		}
		return api.Unblock(ctx, x.id)
	})
}
