package actors

import (
	"sync"
	"time"
)

const (
	// relaySize is the largest fan-out that is posted at once.
	relaySize = 1024
	// relayPartSize is how many endpoints get a larger one at a time. The next ones follow when those have
	// been written to, about a millisecond later: another user's change waits for one part at each of its steps.
	relayPartSize = 64
	// relayWithin is about how long a round takes on a node that is busy with other things: parts grow then.
	relayWithin = time.Second
	// relayCost is more than one delivery takes. A part's own time must not count as a wait: where a round takes
	// longer than relayWithin, each part would be larger than the one before.
	relayCost = 40 * time.Microsecond
)

// relays are the very large fan-outs under way at this gateway, one for a publisher.
type relays struct {
	mu      sync.Mutex
	running map[*watchedUser]*relay
}

// relay goes round the endpoints with the newest update. A newer one goes on from where the last one was, so that
// the end of the list is served however often the publisher changes.
type relay struct {
	update   *Update
	to       []uint32 // shared, never changed
	at, left int
	lastPart int // its size
}

// relay begins a very large fan-out, or puts it in the place of the publisher's last one.
func (t *endpoints) relay(u *Update, to []uint32) {
	older, olderTo := t.relays.put(u, to)
	if older == nil {
		t.relayPart(u.of, u.arrived)
	} else {
		t.post(older, u.Publisher, olderTo)
	}
}

// put returns the update that has given way, with the endpoints that the other one is not for.
func (rs *relays) put(u *Update, to []uint32) (*Update, []uint32) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.running[u.of]
	if r == nil {
		rs.running[u.of] = &relay{update: u, to: to, left: len(to)}
		return nil, nil
	}
	if u.Version > r.update.Version {
		r.update, r.to, u, to = u, to, r.update, r.to
		r.left = len(r.to)
	}
	return u, missingFrom(r.to, to)
}

// missingFrom are the numbers that the list lacks. Unless both are sorted it gives too many.
func missingFrom(list, numbers []uint32) (missing []uint32) {
	for _, n := range numbers {
		for len(list) > 0 && list[0] < n {
			list = list[1:]
		}
		if len(list) == 0 || list[0] != n {
			missing = append(missing, n)
		}
	}
	return missing
}

func (t *endpoints) relayPart(of *watchedUser, last time.Time) {
	now := t.sys.now()
	u, part, more := t.relays.next(of, now.Sub(last))
	if more { // also after a panic: later updates count on it
		defer t.sys.node.GoAfterFlushes(func() { t.relayPart(of, now) })
	}
	t.post(u, u.Publisher, part)
}

func (rs *relays) next(of *watchedUser, waited time.Duration) (u *Update, part []uint32, more bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.running[of]
	if r.at >= len(r.to) {
		r.at = 0
	}
	waited -= time.Duration(r.lastPart) * relayCost
	due := int(time.Duration(len(r.to)) * min(waited, relayWithin) / relayWithin)
	n := min(max(relayPartSize, due), r.left, len(r.to)-r.at)
	r.lastPart = n
	if r.at, r.left = r.at+n, r.left-n; r.left == 0 {
		delete(rs.running, of)
	}
	return r.update, r.to[r.at-n : r.at], r.left > 0
}
