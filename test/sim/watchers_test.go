package sim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"rollcall/client"
	"rollcall/presence"
)

// watcher is a client that watches all people, the group and the room, or a backend that follows the room.
type watcher struct {
	account
	world  *world
	index  int
	dice   dice
	passed atomic.Bool // it is at a healthy node, and its last audit found nothing

	// These fields are guarded by world.mu.
	terminal *terminal
	screen   screen
}

// screen is what a client shows, or should show, as text. A person whom a view does not list has no text.
type screen map[item]string

// item is a person in a view. With the person everybody, it is the view's counts.
type item struct {
	view   view
	person int
}

func (w *world) newWatcher(i int) *watcher {
	return &watcher{account: w.tenant.newAccount(w.dice, 100+i), world: w, index: i, dice: w.dice.split(), screen: screen{}}
}

func (x *watcher) note(format string, args ...any) {
	x.world.timeline.addFor(x.index, everybody, "w%d %s", x.index, fmt.Sprintf(format, args...))
}

func (w *world) userIDs() (ids []string) {
	for _, p := range w.people {
		ids = append(ids, p.id)
	}
	return ids
}

func (w *world) indexOf(user string) int {
	return slices.IndexFunc(w.people[:], func(p *person) bool { return p.id == user })
}

func (x *watcher) open() {
	w, ctx := x.world, context.Background()
	c := client.Config{Token: client.StaticToken(x.token), Endpoint: "screen", OnChange: x.showPresence}
	listen := client.RoomOptions{Listen: true}
	if x.index == grantedWatcher {
		c.Token, listen.Grant = w.tenant.tokens(x.account, time.Hour), w.tenant.tokens(x.account, grantLife, roomName)
		go w.withdrawTokens(x.dice.split(), x.account, x.note)
	}
	t := w.newTerminal(c, x.index%len(w.servers), x.note)
	w.locked(func() { x.terminal = t })
	check(t.Watch(ctx, w.userIDs()...))
	group := must(t.WatchGroup(ctx, w.tenant.group, client.Window{Size: numPeople}))
	go func() {
		for v := range group.Views() {
			x.showGroup(v)
		}
	}()
	if x.index == restingWatcher {
		return
	}
	room := must(t.EnterRoom(ctx, roomName, listen))
	go func() {
		for v := range room.Views() {
			x.showRoom(v)
		}
	}()
}

// roam makes two watchers and a follower lose their connections now and then.
func (x *watcher) roam() {
	for x.index >= firstFollower-2 && x.index <= firstFollower {
		x.world.awaitTurn(x.dice, 15, 70)
		x.terminal.process.Disconnect()
	}
}

func (x *watcher) showPresence(p client.Presence) {
	x.show(item{inWatch, x.world.indexOf(p.User)}, sighting{shown: p.Availability}, presenceText(p), p.Version.String())
}

func (x *watcher) showGroup(v client.GroupView) {
	for i, p := range x.world.people {
		s, text := sighting{untold: true}, ""
		if at := slices.IndexFunc(v.Members, func(m client.Member) bool { return m.Presence.User == p.id }); at >= 0 {
			s, text = sighting{shown: v.Members[at].Presence.Availability, untold: v.Pending > 0}, presenceText(v.Members[at].Presence)
		}
		x.show(item{inGroup, i}, s, text, "")
	}
	x.world.locked(func() { x.screen[item{inGroup, everybody}] = groupText(v) })
}

func (x *watcher) showRoom(v client.RoomView) {
	for i, p := range x.world.people {
		s, text := x.world.missingFromRoom(p), ""
		if at := slices.IndexFunc(v.Members, func(m client.RoomMember) bool { return m.User == p.id }); at >= 0 {
			s, text = sighting{shown: v.Members[at].Availability}, memberText(v.Members[at].Availability, string(v.Members[at].Data))
		}
		x.show(item{inRoom, i}, s, text, "")
	}
	x.world.locked(func() { x.screen[item{inRoom, everybody}] = roomText(v) })
}

// missingFromRoom returns what it means that the room lacks a person: Offline, unless the device is not in the room.
func (w *world) missingFromRoom(p *person) sighting {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.roomData == "" {
		return sighting{untold: true}
	}
	return sighting{shown: presence.Offline}
}

// show puts a person on the screen, and into the history. Only a watch has versions.
func (x *watcher) show(it item, s sighting, text, version string) {
	w := x.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if x.screen[it] == text && version == "" {
		return
	}
	x.screen[it] = text
	s.time, s.node, s.connected = w.now(), x.terminal.gateway.index, x.terminal.since
	seen := &w.history.sightings[it.person][x.index][it.view]
	*seen = append(*seen, s)
	w.timeline.addFor(x.index, it.person, "    w%d at %v, %v: p%d %q %s", x.index, x.terminal.gateway, it.view, it.person, text, version)
}

// presenceText leaves out the last activity of an online user, which a watch does not keep up to date.
func presenceText(p client.Presence) string {
	text := strings.TrimSpace(p.Availability.String() + " " + noteText(p))
	switch {
	case p.LastActive.IsZero():
		text += ", no last seen"
	case !online(p.Availability):
		text += ", last seen " + p.LastActive.UTC().Format("04:05")
	}
	return text
}

func noteText(p client.Presence) string {
	if p.Note == nil {
		return unset
	}
	return p.Note.Text
}

func memberText(a presence.Availability, data string) string { return a.String() + " " + data }

func groupText(v client.GroupView) string {
	counts := maps.Clone(v.Counts)
	maps.DeleteFunc(counts, func(_ presence.Availability, n int) bool { return n == 0 })
	return fmt.Sprintf("%d members, %d pending, %v%s", v.Total, v.Pending, counts, outcome(v.Err))
}

func roomText(v client.RoomView) string {
	return fmt.Sprintf("%d members, stale: %t%s", v.Total, v.Stale, outcome(v.Err))
}
