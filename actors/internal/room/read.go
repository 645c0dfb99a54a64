package room

import (
	"context"
	"slices"
	"time"

	"rollcall/messages"
	"rollcall/presence"
)

// maxReaders bounds the reads that wait for a worker.
const maxReaders = 10_000

// Reading is a whole room at one moment, as an application sees it.
type Reading struct{ Members, Typing []*Member }

// reader is a call of Read that waits for the room's lists and its members' states.
type reader struct {
	tenant presence.TenantID
	room   string
	left   <-chan struct{} // closed when the caller has given up
	done   chan error      // capacity 1
	Reading
}

// Read returns who is in a room. It waits for the states of all members, also of those who hide, so its duration must not
// be shown to users.
func (s *Service) Read(ctx context.Context, tenant presence.TenantID, name string) (Reading, error) {
	if err := s.admit(name); err != nil {
		return Reading{}, err
	}
	r := &reader{tenant: tenant, room: name, left: ctx.Done(), done: make(chan error, 1)}
	s.workerOf(Address(tenant, name)).post(func(in *inbox) {
		if len(in.readers) < maxReaders {
			in.readers = append(in.readers, r)
		} else {
			r.done <- messages.ErrOverloaded
		}
	})
	select {
	case err := <-r.done:
		return r.Reading, err
	case <-ctx.Done():
		return Reading{}, messages.ErrMoved.With("the node that has the room, or one of its members, does not answer: try again")
	}
}

func (w *worker) takeReader(x *reader, now time.Time) {
	r, err := w.open(x.tenant, x.room, now)
	if err != nil {
		x.done <- err
		return
	}
	r.readers = append(r.readers, x)
	r.unsettle()
}

// answerReaders answers the readers if all is known, and reports whether none is left.
func (r *room) answerReaders() bool {
	r.readers = slices.DeleteFunc(r.readers, func(x *reader) bool {
		select {
		case <-x.left:
			return true
		default:
			return false
		}
	})
	if len(r.readers) == 0 {
		return true
	}
	if !r.synced || slices.ContainsFunc(r.members, func(m *member) bool { return !m.person.known }) {
		return false
	}
	var all Reading
	for _, m := range r.members {
		if !m.person.visible() {
			continue
		}
		shown, typing := m.look()
		if all.Members = append(all.Members, shown); typing {
			all.Typing = append(all.Typing, shown)
		}
	}
	for _, x := range r.readers {
		x.Reading = all
		x.done <- nil
	}
	r.readers = nil
	return true
}
