package client

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coder/websocket"

	"rollcall/internal/limit"
	"rollcall/messages"
)

// frameRate is a little below the node's limit of 120 frames a minute.
var frameRate = limit.Rate{Count: 100, Per: time.Minute, Burst: 20}

// sleepCheck is the longest time that the writer waits. Timers stop while a machine sleeps, so this bounds the delay in
// noticing a dead connection after it wakes.
const sleepCheck = 5 * time.Second

// writeAll sends frames as they become due, until the connection or its turn ends.
func (l *link) writeAll() {
	t := time.NewTimer(0)
	defer t.Stop()
	for {
		b, wait, err := l.next(time.Now())
		if err == nil && b != nil {
			err = l.write(l.ctx, b)
		}
		switch {
		case errors.Is(err, ErrSilent):
			l.cancel(err)
			return
		case err != nil:
			l.broken(err)
			return
		case b != nil:
			continue
		}
		t.Reset(min(wait, sleepCheck))
		select {
		case <-t.C:
		case <-l.c.wake:
		case <-l.ctx.Done():
			return
		case <-l.turn.Done():
			l.close(websocket.StatusNormalClosure, "")
			return
		}
	}
}

// broken ends the connection after a failed write. It first gives the reader a moment to receive the node's close
// frame, which has a better reason.
func (l *link) broken(err error) {
	t := time.NewTimer(closing)
	defer t.Stop()
	select {
	case <-t.C:
		l.cancel(l.lost(err))
	case <-l.ctx.Done():
	}
}

// next returns the message to send now or, if there is none, how long to wait for the next one. It returns ErrSilent if
// the node has stopped responding.
func (l *link) next(now time.Time) ([]byte, time.Duration, error) {
	c := l.c
	c.mu.Lock()
	defer c.mu.Unlock()
	wake := l.conn.Deadline()
	if !now.Before(wake) || now.Sub(l.heardWall) >= l.conn.LongestSilence() {
		return nil, 0, ErrSilent
	}
	// A quiet ping goes before the device's publish, so that the node stores both in one write.
	for _, source := range []func(time.Time) ([]byte, time.Time, error){l.nextAck, l.nextPing, l.nextRequest} {
		b, due, err := source(now)
		if b != nil || err != nil {
			return b, 0, err
		}
		if !due.IsZero() && due.Before(wake) {
			wake = due
		}
	}
	return nil, max(wake.Sub(now), time.Millisecond), nil
}

// nextAck, nextRequest and nextPing each return a message that is due, or else the time at which one will be; the zero
// time means never. c.mu must be held.
func (l *link) nextAck(now time.Time) ([]byte, time.Time, error) {
	due, owed := l.conn.AckDue(now)
	if !owed || due.After(now) {
		return nil, due, nil
	}
	b, err := l.c.codec.encode(&messages.ClientFrame{Frame: &messages.ClientFrame_Ack{Ack: &messages.Ack{Seq: l.conn.Ack(now)}}})
	return b, now, err
}

func (l *link) nextRequest(now time.Time) ([]byte, time.Time, error) {
	c := l.c
	for {
		queue := &c.queue
		switch {
		case l.turn.Err() != nil && c.ctx.Err() == nil:
			// The next connection will have the calls.
			return nil, time.Time{}, nil
		case c.inBackground:
			queue = queue.errands()
		}
		k, later := queue.next(now, c.signOut)
		if k == nil {
			return nil, later, nil
		}
		if k.repeatsDevice() && c.sleep != awake { // it has fallen asleep since k was queued
			c.queue.calls, c.sleep = slices.DeleteFunc(c.queue.calls, (*call).repeatsDevice), asleepUnpublished
			continue
		}
		l.complete(k, now)
		b, err := c.codec.encode(k.frame)
		if err != nil {
			return nil, now, err
		}
		if len(b) > l.most && k.frame.GetToken() == nil { // the node has a separate size limit for tokens
			c.answered(k.sending(), answer{err: tooLarge(len(b), l.most)}, now)
			continue
		}
		bucket, rate := &l.frames, frameRate
		if k.aboutRoom() {
			bucket, rate = &l.roomFrames, roomRate
		}
		if !l.rooms.exempt(k, now) {
			if ok, wait := bucket.Take(now, rate); !ok {
				return nil, now.Add(wait), nil
			}
		}
		if k.sending() == 0 {
			c.queue.calls = slices.DeleteFunc(c.queue.calls, func(x *call) bool { return x == k })
		}
		return b, now, nil
	}
}

// complete sets the fields of a call that depend on the time of sending. c.mu must be held.
func (l *link) complete(k *call, now time.Time) {
	c := l.c
	if k.room != nil {
		k.room.fill(k, l.rooms.most > 0, now)
	}
	if p := k.frame.GetPublish(); k.tellsDevice() && !p.Clear {
		idle := c.idle(now).Milliseconds()
		p.IdleMs = &idle
	}
	k.frame.SentAt = 0
	if l.timed && k.isWrite() {
		k.frame.SentAt = uint64(c.clock.Next(now))
	}
	if user := k.frame.GetPublish().GetUser(); user != "" {
		k.user, _ = canonical(user, c.list.home) // an invalid user is refused by the node
	}
}

func (l *link) nextPing(now time.Time) ([]byte, time.Time, error) {
	l.conn.Quiet = l.c.quiet.Load()
	due, wanted := l.conn.PingDue()
	if !wanted || due.After(now) {
		return nil, due, nil
	}
	b, err := l.c.codec.encode(l.conn.Ping(now))
	return b, now, err
}

// sending marks k as sent and returns its id.
func (k *call) sending() uint64 {
	k.sent = true
	return k.id
}

func tooLarge(size, most int) *Error {
	return &Error{Code: "too_large", Text: fmt.Sprintf("the request has %d bytes and the node accepts at most %d, send less at once", size, most)}
}

// repeat requeues all unanswered calls for a new connection. Before them it queues the watch list, which the node may
// have lost. It also queues the device's state, if the argument device is true or the last automatic re-send of that
// state got no answer. c.mu must be held.
func (c *Client) repeat(device bool) {
	device = device || slices.ContainsFunc(c.queue.calls, (*call).repeatsDevice)
	c.queue.calls = slices.DeleteFunc(c.queue.calls, func(k *call) bool { return k.link })
	for _, k := range c.queue.calls {
		k.sent, k.answer = false, nil
	}
	waiting := c.queue.calls
	c.queue.calls = nil
	if !c.session.synced {
		c.sync(waiting)
	}
	if device {
		c.repeatDevice()
	}
	if len(c.rooms) > 0 {
		c.repeatSleep() // or the device would return to its rooms
	}
	for _, e := range c.rooms {
		e.send(time.Time{})
	}
	c.repeatGroups()
	c.queue.calls = append(c.queue.calls, waiting...)
	c.repeatSleep()
}

// sync sends the watch list to the node, except for the users that the waiting calls will add. If the node's list may
// have extra users, the first frame replaces it. c.mu must be held.
func (c *Client) sync(waiting []*call) {
	told := map[string]bool{}
	for _, k := range waiting {
		for _, u := range k.wish {
			told[c.list.idOf(u)] = true
		}
	}
	users := make([]string, 0, len(c.list.users))
	for u := range c.list.users {
		if !told[u] {
			users = append(users, u)
		}
	}
	slices.Sort(users)
	all := parts(users)
	if len(all) == 0 && c.session.inherits {
		all = [][]string{nil}
	}
	c.session.synced = len(all) == 0
	for i, part := range all {
		f := watchFrame(&messages.WatchRequest{Add: part, Replace: i == 0 && c.session.inherits})
		_ = c.add(&call{frame: f, link: true, syncs: i == len(all)-1}) // cannot fail: the client's own calls are not limited
	}
}

// repeatDevice publishes the device's state again. That would wake a sleeping device, so then it is left to awaken.
// c.mu must be held.
func (c *Client) repeatDevice() {
	switch {
	case c.sleep != awake:
		c.sleep = asleepUnpublished
	case c.device != nil:
		f := &messages.ClientFrame{Frame: &messages.ClientFrame_Publish{Publish: c.device}}
		_ = c.add(&call{link: true, frame: f}) // cannot fail: the client's own calls are not limited
	}
}
