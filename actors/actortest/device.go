package actortest

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/actors/endpoint"
	"rollcall/actors/online"
	"rollcall/actors/trouter"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// Back counts the versions that went back. A repeated version is fine, since a new session sends it again.
func (d *Device) Back() int {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	return d.Regressions
}

// Device is a test client. It records the updates that it receives and acknowledges them like a real one.
type Device struct {
	t    testing.TB
	w    *World
	Key  endpoint.EndpointKey
	Link *endpoint.Link

	Mu       sync.Mutex
	receiver trouter.Receiver
	Deaf     bool          // ignores all batches and pings
	Lag      time.Duration // the delay before each acknowledgement, in virtual time
	Batches  int           // received batches, including repeats
	items    int           // applied updates
	Stale    int           // versions that were not newer

	Regressions int // versions that were older
	states      map[presence.UserID]presence.State
	Versions    map[presence.UserID]presence.Version
	History     []presence.State
	Arrived     []time.Time // the arrival time of each entry in history
	welcomes    []endpoint.Attached
	Answers     map[uint64]endpoint.Answer
	Closed      endpoint.CloseReason
	ended       time.Time // when it was closed
	hints       []endpoint.Hint
	pings       int
	Heard       time.Time
	signs       online.Signs // since the Unix epoch
	quietState
}

func (w *World) Device(u presence.UserID, id string) *Device {
	d := &Device{t: w.t, w: w, Key: endpoint.EndpointKey{User: u, ID: id}}
	d.states, d.Versions = map[presence.UserID]presence.State{}, map[presence.UserID]presence.Version{}
	d.Answers = map[uint64]endpoint.Answer{}
	return d
}

func (w *World) Connect(u presence.UserID, id string) *Device {
	w.t.Helper()
	d := w.Device(u, id)
	d.Attach("", 0)
	return d
}

func (d *Device) Attach(session string, ack uint64) {
	d.t.Helper()
	d.Mu.Lock()
	d.Closed = 0
	d.hear()
	d.Mu.Unlock()
	l, err := d.w.Attach(context.Background(), endpoint.Attach{Key: d.Key, Device: presence.Web, Session: session, Ack: ack, Conn: d})
	if err != nil {
		d.t.Fatalf("attach: %v", err)
	}
	d.Mu.Lock()
	d.Link = l
	d.Mu.Unlock()
}

// Again reconnects and resumes the session.
func (d *Device) Again() {
	d.t.Helper()
	d.Mu.Lock()
	session, last := d.welcomes[len(d.welcomes)-1].Session, d.receiver.Last()
	d.Mu.Unlock()
	d.Attach(session, last)
}

func (d *Device) Welcome(a endpoint.Attached) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	if n := len(d.welcomes); n == 0 || d.welcomes[n-1].Session != a.Session {
		d.receiver = trouter.Receiver{}
		d.receiver.Open(trouter.MaxWindow)
	}
	d.welcomes = append(d.welcomes, a)
}

func (d *Device) SendBatch(seq uint64, updates []*endpoint.Update) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.Batches++
	if d.Deaf {
		return
	}
	d.hear()
	if !d.receiver.Batch(seq, d.Heard) {
		d.acknowledge()
		return
	}
	for _, u := range updates {
		if u.Version <= d.Versions[u.Publisher] {
			d.Stale++
			if u.Version < d.Versions[u.Publisher] {
				d.Regressions++
			}
			continue
		}
		d.Versions[u.Publisher], d.states[u.Publisher] = u.Version, u.State
		d.History, d.Arrived = append(d.History, u.State), append(d.Arrived, d.w.Clock.Now())
		d.items++
	}
	d.acknowledge()
}

func (d *Device) acknowledge() {
	seq := d.receiver.Ack()
	link, lag := d.Link, d.Lag
	go func() {
		if lag > 0 {
			time.Sleep(lag)
		}
		if link != nil {
			_ = link.Ack(seq) // refused only when the endpoint is over
		}
	}()
}

func (d *Device) Answer(id uint64, a endpoint.Answer) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.Answers[id] = a
}

func (d *Device) Flush() {}

func (d *Device) Ping() {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.pings++
	if !d.Deaf {
		d.hear()
	}
}

// RoundTrip calls done unless the device is deaf.
func (d *Device) RoundTrip(done func()) {
	d.Ping()
	d.Mu.Lock()
	defer d.Mu.Unlock()
	if !d.Deaf {
		done()
	}
}

func (d *Device) Pinged() int {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	return d.pings
}

// Speak gives a sign of life without being pinged.
func (d *Device) Speak() {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.hear()
}

// hear records a sign of life. The caller holds d.Mu.
func (d *Device) hear() {
	d.Heard = d.w.Clock.Now()
	d.signs.Note(time.Duration(d.Heard.UnixNano()))
}

// Proof is an optional method of endpoint.Conn.
func (d *Device) Proof(now time.Time) time.Time {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	if at := d.signs.Proof(time.Duration(now.UnixNano())); at != 0 {
		return time.Unix(0, int64(at))
	}
	return time.Time{}
}

func (d *Device) LastHeard() time.Time {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	return d.Heard
}

func (d *Device) Move(h endpoint.Hint) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.hints = append(d.hints, h)
}

func (d *Device) Close(r endpoint.CloseReason) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.Closed, d.ended = r, d.w.Clock.Now()
}

func (d *Device) Get(u presence.UserID) (presence.State, presence.Version) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	return d.states[u], d.Versions[u]
}

func (d *Device) Count() (batches, items, stale int) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	return d.Batches, d.items, d.Stale
}

func (d *Device) Reason() endpoint.CloseReason {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	return d.Closed
}

func (d *Device) Welcomed() endpoint.Attached {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	return d.welcomes[len(d.welcomes)-1]
}

func (d *Device) SetDeaf(on bool) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.Deaf = on
}

// Watch changes the list and waits for the answer.
func (d *Device) Watch(c endpoint.WatchChange) endpoint.Answer {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	a, err := d.Link.WatchWait(ctx, c)
	if err != nil {
		d.t.Fatalf("watch: %v", err)
	}
	return a
}

func (d *Device) Add(users ...presence.UserID) endpoint.Answer {
	d.t.Helper()
	return d.Watch(endpoint.WatchChange{Add: users})
}

// Sees waits until the device shows a user with the given state.
func (d *Device) Sees(u presence.UserID, a presence.Availability, act presence.Activity) {
	d.t.Helper()
	testkit.Eventually(d.t, u.MRI+" is seen as "+a.String()+"/"+act.String(), func() bool {
		s, v := d.Get(u)
		return v != 0 && s.Availability == a && s.Activity == act
	})
}

// Number returns the number by which owners know the device's endpoint. The API does not show it.
func (d *Device) Number() uint32 {
	return uint32(reflect.ValueOf(d.Link).Elem().FieldByName("endpoint").Elem().FieldByName("number").Uint())
}

// Forget clears the device's history.
func (d *Device) Forget() {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.History, d.Arrived = nil, nil
}

func (d *Device) NeverSaw(a presence.Availability) {
	d.t.Helper()
	d.Mu.Lock()
	defer d.Mu.Unlock()
	for _, s := range d.History {
		if s.Availability == a {
			d.t.Errorf("%s saw %v in between", d.Key.ID, a)
		}
	}
}

// Session publishes a device's state without an activity time.
func (d *Device) Session(kind presence.Device, a presence.Availability, act presence.Activity) {
	d.t.Helper()
	now := d.w.Clock.Now()
	p := Put(presence.SessionKey(d.Key.ID), presence.Session{
		Availability: a, Activity: act, Device: kind, Leased: true,
	}, now.Add(online.StoredLease))
	p.Device, p.Received = d.Key.ID, now
	if err := d.Link.Publish(0, p); err != nil {
		d.t.Fatal(err)
	}
}

func (d *Device) Hinted() []endpoint.Hint {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	return d.hints
}

// PostAck acknowledges at the endpoint's URL, as the clients of event streams do.
func (d *Device) PostAck(seq uint64) {
	d.t.Helper()
	l, err := d.w.Endpoint(d.Key.User, d.Welcomed().Address)
	if err == nil {
		err = l.Ack(seq)
	}
	if err != nil {
		d.t.Fatal(err)
	}
	synctest.Wait()
}

// QueueStates publishes a state under each id without waiting for the answers. The last is Away.
func (d *Device) QueueStates(first, count uint64) {
	d.t.Helper()
	for i := range count {
		s := presence.Session{Availability: presence.Busy, Activity: presence.ActBusy, Device: presence.Web, Leased: true}
		if i == count-1 {
			s.Availability, s.Activity = presence.Away, presence.ActAway
		}
		p := Put(presence.SessionKey(d.Key.ID), s, d.w.Clock.Now().Add(online.LeaseTime))
		p.Device = d.Key.ID
		if err := d.Link.Publish(first+i, p); err != nil {
			d.t.Fatal(err)
		}
	}
}

// Tally counts the successful and the overloaded answers to requests with IDs from the given one.
func (d *Device) Tally(from uint64) (ok, refused int) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	for id, a := range d.Answers {
		switch {
		case id < from:
		case errors.Is(a.Err, messages.ErrOverloaded):
			refused++
		case a.Err == nil:
			ok++
		}
	}
	return ok, refused
}

func (d *Device) WatchingNow() int { return d.Watch(endpoint.WatchChange{}).Watching }

func (d *Device) PublishSession(id uint64, a presence.Availability, act presence.Activity) {
	d.t.Helper()
	now := d.w.Clock.Now()
	p := Put(presence.SessionKey(d.Key.ID), presence.Session{
		Availability: a, Activity: act, Device: presence.Web, Leased: true, LastActive: now.UnixMilli(),
	}, now.Add(online.StoredLease))
	p.Device = d.Key.ID
	if err := d.Link.Publish(id, p); err != nil {
		d.t.Fatal(err)
	}
	testkit.Eventually(d.t, "the publish is answered", func() bool {
		d.Mu.Lock()
		defer d.Mu.Unlock()
		answer, ok := d.Answers[id]
		return ok && answer.Err == nil
	})
}
