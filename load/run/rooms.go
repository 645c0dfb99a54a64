package run

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"rollcall/internal/pause"
	"rollcall/load/measure"
	"rollcall/load/socket"
	"rollcall/messages"
)

// typingTime is how long somebody types. It is below the 3 s after which typing must be renewed.
const typingTime = 2 * time.Second

// The random streams of rooms, apart from those of package scenario.
const streamMembers, streamRoomActions = 1000, 1001

// fillRooms chooses the people who are in rooms.
func (r *Run) fillRooms() {
	rooms, users := r.cfg.Scenario.Rooms, r.cfg.People.Config.Users
	members := r.cfg.roomMembers()
	if members == 0 {
		return
	}
	r.crowd = newCrowd(r.cfg.Identity.Users()[:users], members, rooms.Each, rooms.Size, rand.New(rand.NewPCG(r.cfg.People.Seed, streamMembers)))
	r.crowd.Keep(r.cfg.People.Plays)
}

func (c *Config) roomMembers() int {
	return int(c.Scenario.Rooms.Share * float64(c.People.Config.Users))
}

// members returns the device's user in each room that the device is in.
func (c *client) members() []*Member {
	if c.run.crowd == nil || !c.publishes() {
		return nil
	}
	return c.run.crowd.Seats(c.user)
}

// playRooms lets the members type and move in turn during the load. Outside it, those who are typing go on, so that the
// final views have typists to check. It returns when ctx ends.
func (r *Run) playRooms(ctx context.Context) {
	rooms, part := r.cfg.Scenario.Rooms, r.cfg.People.Part
	random := rand.New(rand.NewPCG(r.cfg.People.Seed, streamRoomActions+uint64(part.Number)))
	whole := rooms.Typing/2 + rooms.Moves
	if r.crowd == nil || whole == 0 || len(r.crowd.Members) == 0 {
		return
	}
	rate := whole * float64(len(r.crowd.Members)) / float64(r.cfg.roomMembers()*rooms.Each)
	type typist struct {
		member *Member
		until  time.Time
	}
	var typists []typist // at most one entry for each member, in the order of their times
	for turn, next := 0, time.Now(); ; {
		due := next
		stops := len(typists) > 0 && typists[0].until.Before(next)
		if stops {
			due = typists[0].until
		}
		if pause.For(ctx, time.Until(due)) != nil {
			return
		}
		var m *Member
		var typing bool
		loading := Phase(r.phase.Load()) == Load
		if stops {
			m, typists = typists[0].member, typists[1:]
			typing = r.primary(m.User).stopTyping(m, loading, due)
		} else if next = next.Add(time.Duration(random.ExpFloat64() / rate * 1e9)); loading {
			m = r.crowd.Members[turn%len(r.crowd.Members)]
			typing = r.primary(m.User).actInRoom(m, random.Float64()*whole < rooms.Moves, random.Int(), due)
			turn++
		}
		if typing {
			typists = append(typists, typist{m, due.Add(typingTime)})
		}
	}
}

// actInRoom moves the member or starts its typing, and reports whether it has started. A member who is typing, has no
// view or is on the way to the background misses the turn. It locks c.mu itself.
func (c *client) actInRoom(m *Member, move bool, lot int, due time.Time) (typing bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	from := m.Room()
	switch {
	case !m.Loaded() || m.Typing() || !c.inUse():
		return false
	case !move:
		m.SetTyping(true, due)
	case m.Move(lot, due):
		c.sendRoom(&messages.ClientFrame{Frame: &messages.ClientFrame_LeaveRoom{LeaveRoom: &messages.LeaveRoom{Room: from}}})
	}
	c.enterRoom(m)
	return !move
}

// stopTyping ends the member's typing during the load, and otherwise renews it. It reports whether the member is still
// typing. It locks c.mu itself.
func (c *client) stopTyping(m *Member, loading bool, due time.Time) (typing bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if loading {
		m.SetTyping(false, due)
	}
	c.enterRoom(m)
	return !loading
}

// enterRoom sends the entry of a member. c.mu must be held.
func (c *client) enterRoom(m *Member) {
	c.sendRoom(&messages.ClientFrame{Frame: &messages.ClientFrame_EnterRoom{EnterRoom: m.Entry()}})
}

// sendRoom drops the frame unless the device has been welcomed. It enters again after each welcome.
func (c *client) sendRoom(f *messages.ClientFrame) {
	if w, connected := c.transport.(*socketTransport); connected && c.stage >= watching {
		f.Id = roomID
		w.send(f)
	}
}

// onRoom handles a room's frame. An error ends the connection. c.mu must be held.
func (c *client) onRoom(f *messages.RoomView, now time.Time) error {
	if f.Error != nil {
		return &messages.Error{Code: f.Error.Code, RetryAfter: time.Duration(f.Error.RetryAfterMs) * time.Millisecond}
	}
	if len(c.members()) == 0 {
		return socket.ErrFrame
	}
	recorder := c.run.recorder
	for _, m := range c.members() { // each ignores the frames of other rooms
		departures, err := m.Apply(f, now, func(delay time.Duration) { recorder.Record(measure.Rooms, c.index, delay) })
		if err != nil {
			return fmt.Errorf("%w: %w", socket.ErrFrame, err)
		}
		recorder.Add(measure.FalseDepartures, int64(departures))
	}
	if c.stage == watching && c.informed() {
		c.arrived(now)
	}
	return nil
}

// excuseMember allows a departure if the scenario takes the member's network for most of the grace period. c.mu must be
// held.
func (c *client) excuseMember(again time.Time) {
	grace := c.run.cfg.Scenario.Policy.Grace
	for _, m := range c.members() {
		if time.Until(again) > grace*2/3 && !m.stay.Load().away {
			m.Excuse(again.Add(grace))
		}
	}
}
