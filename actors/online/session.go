package online

import (
	"time"

	"rollcall/presence"
)

// State says what an owner makes of a session.
type State uint8

const (
	// Absent means that the owner knows nothing of the session.
	Absent State = iota
	// Shown means that the session counts for the user's state. Its device is here, or within its grace.
	Shown
	// HeldBack means that the news of the session is so old that its device may have left. It counts only after an
	// inquiry that has not ended it, so that a device which is gone does not appear meanwhile.
	HeldBack
	// Contested means that the session counts, although another owner has ended it.
	Contested
	// ContestedHeldBack means that another owner has ended the session, and that it does not count here either.
	ContestedHeldBack
	// Ended means that an owner has ended the session. That is a guess.
	Ended
	// SignedOut means that a write has removed the session.
	SignedOut
	// Unattached means that the session belongs to no connection, as an application's or that of a device in the background.
	// It expires by itself.
	Unattached
)

// IsOpen reports whether a device has the session, whether or not it counts.
func (s State) IsOpen() bool { return s == Shown || s == HeldBack || s.IsContested() }

// Counts reports whether a device's session is part of the user's state.
func (s State) Counts() bool { return s == Shown || s == Contested }

// IsContested reports whether another owner has ended a session that is open here.
func (s State) IsContested() bool { return s == Contested || s == ContestedHeldBack }

// Session is one element of the kind session, as its owner sees it.
type Session struct {
	State State
	Key   presence.Key
	// Device is what the device has published, with its gateway's statement. It is zero after the session's end.
	Device presence.Session

	version presence.Version
	node    uint64 // the node that has stamped the session; 0 while the stamp is that of an owner's guess
	// at is the local time at which the session was held back or ended. Without a device it is the element's expiry.
	at int64
}

// Statement returns the newest word of a gateway on the session's device.
func (s Session) Statement() presence.Statement { return s.Device.Statement }

// HasLeft reports whether a gateway has said that the device has left.
func (s Session) HasLeft() bool { return s.Statement().Gateway != "" && !s.Statement().Here() }

// Accepts reports whether a statement holds for the session once it has been heard.
func (s Session) Accepts(word presence.Statement) bool {
	return s.State.IsOpen() && word.Compare(s.Statement()) >= 0
}

// Facts are what an owner knows besides the session itself.
type Facts struct {
	Now  time.Time // local
	Lead int64     // how many milliseconds the cluster's clock is ahead of the local one
	Node uint64    // this node, for a stamp

	Grace     time.Duration
	IdleAfter time.Duration

	GatewayLost   int64 // when the session's gateway was lost; 0 while it is a member
	GatewaySilent int64 // when it stopped answering; 0 if it has not, or if that is unknown
	LoginsUntil   int64 // when the last login that some gateway has kept waiting is expected
	MendingUntil  int64 // until when more gateways are expected back from a partition
	Guessed       int64 // when another owner has last ended one of the user's sessions, or 0
}

// ClusterNow returns the present time by the cluster's clock.
func (f *Facts) ClusterNow() int64 { return f.Now.UnixMilli() + f.Lead }
