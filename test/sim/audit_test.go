package sim

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	"rollcall/client"
	"rollcall/presence"
)

// auditEvery is the time between two reads. It is longer than pacing delays a change.
const auditEvery = 3 * time.Second

// audit is the judge of views. Once the cluster and the watcher's connection have had their time to recover, the screen must
// equal a read at the watcher's node.
func (x *watcher) audit() {
	w := x.world
	for ; ; time.Sleep(tick) {
		gateway, settled := x.settled()
		if w.now() < settled-auditEvery {
			continue
		}
		read := x.reader(gateway)
		wrongSince := map[item]time.Duration{}
		for before := x.look(read); ; {
			x.follow(before)
			after := x.look(read)
			if _, still := x.settled(); still != settled {
				break
			}
			wrong := differences(before, after)
			w.locked(func() {
				overdue := w.history.overdue(x.index, wrong, wrongSince, w.now())
				w.history.audits[x.index] = append(w.history.audits[x.index], audit{w.now(), overdue})
				if after.reading != nil {
					w.history.readings = append(w.history.readings, *after.reading)
				}
			})
			x.passed.Store(len(wrong) == 0)
			before = after
		}
		x.passed.Store(false)
	}
}

// look is a screen, and the read that followed it.
type look struct {
	shown, read screen
	reading     *reading // the facts of that read; nil for a follower
}

// reader makes a read, and returns what the watcher should show.
type reader func(context.Context) (screen, *reading, error)

func (x *watcher) look(read reader) (l look) {
	x.world.locked(func() { l.shown = maps.Clone(x.screen) })
	if err := attempt(func(ctx context.Context) (err error) {
		l.read, l.reading, err = read(ctx)
		return err
	}); err != nil {
		l.read = screen{wholeScreen: err.Error()}
	}
	return l
}

// follow waits for the next look, and adds to l the changes that were on their way. Without them, two changes that undo
// each other, one on its way at each look, would seem to be a screen that never agreed with an unchanged read.
func (x *watcher) follow(l look) {
	for range auditEvery / tick {
		time.Sleep(tick)
		x.world.locked(func() {
			for it, shown := range l.shown {
				if shown != l.read[it] {
					l.shown[it] = x.screen[it]
				}
			}
		})
	}
}

// settled returns the watcher's gateway, and the time from which its screen must be right. That is never while it has no
// connection to a healthy node.
func (x *watcher) settled() (*member, time.Duration) {
	w, t := x.world, x.terminal
	w.mu.Lock()
	defer w.mu.Unlock()
	if !t.connection().up || !w.history.at(w.now()).healthy(t.gateway.index) {
		return nil, never
	}
	return t.gateway, max(t.since+recovery, w.settled)
}

// wholeScreen is the only item of a read that has failed.
var wholeScreen = item{inWatch, everybody}

// reader returns the watcher's reader at a node. Only an application can read a room.
func (x *watcher) reader(at *member) reader {
	w := x.world
	app := w.api(w.tenant.appToken, at)
	if x.follows() {
		return w.followersReader(app)
	}
	fresh := func(context.Context) (string, error) { return w.tenant.userToken(x.guid), nil } // it may be withdrawn
	own := must(client.NewAPI(client.Config{Server: at.url(), Token: fresh, HTTP: w.httpClient(w.newProcess())}))
	return func(ctx context.Context) (screen, *reading, error) {
		r := &reading{began: w.now(), watcher: x.index, node: at.index}
		people, peopleErr := own.Read(ctx, w.userIDs()...)
		members, groupErr := own.Members(ctx, w.tenant.group, client.Search{})
		room, roomErr := app.Room(ctx, roomName)
		if err := cmp.Or(peopleErr, groupErr, roomErr); err != nil {
			return nil, nil, err
		}
		r.ended = w.now()
		for i, p := range people {
			r.people[i] = facts{availability: p.Availability, note: noteText(p), lastSeen: !p.LastActive.IsZero()}
		}
		for _, m := range members.Items {
			r.people[w.indexOf(m.User)].inGroup = true
		}
		for _, m := range room.Members {
			r.people[w.indexOf(m.User)].roomData = string(m.Data)
		}
		s := screenOf(people, r)
		if x.index == restingWatcher {
			maps.DeleteFunc(s, func(it item, _ string) bool { return it.view == inRoom })
		}
		return s, r, nil
	}
}

func screenOf(people []client.Presence, r *reading) screen {
	s := screen{}
	group, room := client.GroupView{Counts: map[presence.Availability]int{}}, client.RoomView{}
	for i, f := range r.people {
		s[item{inWatch, i}] = presenceText(people[i])
		if f.inGroup {
			s[item{inGroup, i}] = presenceText(people[i])
			group.Counts[f.availability]++
			group.Total++
		}
		if f.roomData != "" && online(f.availability) {
			s[item{inRoom, i}] = memberText(f.availability, f.roomData)
			room.Total++
		}
	}
	s[item{inGroup, everybody}] = groupText(group)
	s[item{inRoom, everybody}] = roomText(room)
	return s
}

// differences describes the items of a screen that differ twice in a row from an unchanged read. At a single look, a
// change may be on its way. Counts are compared if all people are right.
func differences(before, after look) map[item]string {
	wrong := map[item]string{}
	if failure := after.read[wholeScreen]; failure != "" {
		wrong[wholeScreen] = "cannot be read: " + failure
	}
	if len(wrong) > 0 || before.read[wholeScreen] != "" {
		return wrong
	}
	agrees := func(it item) bool {
		want := after.read[it]
		if before.read[it] == want && before.shown[it] != want && after.shown[it] != want {
			wrong[it] = fmt.Sprintf("shows %q, but a read has %q", after.shown[it], want)
		}
		return after.shown[it] == want
	}
	for v := range numViews {
		all := true
		for person := range numPeople {
			all = agrees(item{v, person}) && all
		}
		if all {
			agrees(item{v, everybody})
		}
	}
	return wrong
}
