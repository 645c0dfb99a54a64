package endpoint

import (
	"strconv"
	"strings"
	"time"

	"rollcall/presence"
)

// A client that names a session which cannot be resumed still has that session's states. They may be the guesses of a
// node that was cut off, under higher versions than the truth, so its first states get the time of its hello.
//
// If that node's clock may have been ahead, the states are sent once more when its time has certainly passed. Sending them
// at once under a later time would put them above the changes of the next seconds.
//
// A node without a cluster makes no guesses, so its own clients get the stored versions again.

const (
	// clockTrust is how long a reading of another node's clock is relied on. A node that is cut off makes its first guess
	// later than that.
	clockTrust = 6 * time.Second
	// clockTrustInQueue replaces clockTrust while logins are queued. Clients then arrive long after they have left, and
	// sending everything twice would add to the overload.
	clockTrustInQueue = 2 * time.Minute
	// returnTime is how long after its hello a returning client is expected to repeat its watch list.
	returnTime = 15 * time.Second
)

// origin is what a session knows about the client's previous one.
type origin struct {
	returning bool
	alone     bool  // all states of the client are from this node, which has no cluster, and no grant conceals any
	repeat    bool  // the states are still to be sent again, at aheadTo
	aheadTo   int64 // the cluster's time up to which the client may have versions, in unix ms; 0 if that was its hello
}

// aloneMark takes the place of origin.aheadTo in the ID of a session with origin.alone.
const aloneMark = ".-."

// sessionID returns the ID that the client names in its next hello. It tells the next gateway where the client comes from.
func (e *endpoint) sessionID() string {
	if e.origin.alone {
		return e.resumeToken.String() + aloneMark + e.gw.Node.ID
	}
	return e.resumeToken.String() + "." + strconv.FormatInt(e.origin.aheadTo, 36) + "." + e.gw.Node.ID
}

// noteOrigin prepares a new session for what the client has from the previous one, whose ID may be empty or any text.
func (e *endpoint) noteOrigin(m *attach) {
	o, now := &e.origin, e.gw.Latest(e.gw.Now())
	stayed := e.gw.Standalone && strings.HasSuffix(m.Session, aloneMark+e.gw.Node.ID)
	if o.returning = m.Session != "" && !stayed; o.returning {
		e.numbers.Assume(now)
		if node, aheadTo := parseSessionID(m.Session); aheadTo > now.UnixMilli() || !e.gw.knowsClock(node) {
			o.repeat, o.aheadTo = true, now.Add(presence.MaxAhead).UnixMilli()+1
		}
	}
	o.alone = e.gw.Standalone && m.Grant == nil && !o.returning && !o.repeat
}

// parseSessionID is the inverse of sessionID. It returns no node for other text, such as an ID of release 1.0.0.
func parseSessionID(id string) (node string, aheadTo int64) {
	_, rest, _ := strings.Cut(id, ".")
	number, node, _ := strings.Cut(rest, ".")
	aheadTo, err := strconv.ParseInt(number, 36, 64)
	if err != nil {
		return "", 0
	}
	return node, aheadTo
}

// knowsClock reports whether a node cannot have made versions that are ahead of this node's time.
func (g *Gateway) knowsClock(node string) bool {
	maxAge := clockTrust
	if g.Admission.LoginsQueued() {
		maxAge = clockTrustInQueue
	}
	return node == g.Node.ID || g.ClockCovers != nil && g.ClockCovers(node, maxAge)
}

// repeatAt returns origin.aheadTo by this node's clock.
func (e *endpoint) repeatAt(now time.Time) time.Time {
	return now.Add(time.UnixMilli(e.origin.aheadTo).Sub(e.gw.Latest(now)))
}

// repeatStates sends all states again if that is due.
func (e *endpoint) repeatStates(now time.Time) {
	if !e.origin.repeat || now.Before(e.repeatAt(now)) {
		return
	}
	e.origin.repeat = false
	e.numbers.Assume(time.UnixMilli(e.origin.aheadTo))
	e.watches.wave = registrationWave{}
	e.watches.askAll()
}

// mayShow reports whether the client may still show a state of a user whose watch awaits its first.
func (e *endpoint) mayShow(w *watchEntry, of *watchedUser) bool {
	if w.version() != 0 || e.mask != nil && of.id == e.key.User { // all other watches wait for that answer
		return false
	}
	return w.watch().Version != 0 || e.origin.returning && e.gw.Now().Sub(time.UnixMilli(e.client.attachedAt)) < returnTime
}
