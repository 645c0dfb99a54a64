package online

import (
	"cmp"
	"time"
)

// This file has the rules about times, on which the transitions rest.

const (
	// AnswerTime is how long an owner waits for the word of a gateway.
	AnswerTime = 3 * time.Second
	// RetryTime is the least time after which a question or a statement is repeated.
	RetryTime = time.Second
	// MaxLoginWait is how long after its deadline a device may still be waiting to log in.
	MaxLoginWait = time.Minute
	// LoginQueueMemory is how long an owner assumes that logins are still queued. An expected client comes back within that
	// time, even if it first spends its 15 s for a handshake on a node that does not answer.
	LoginQueueMemory = 20 * time.Second
	// LeaseTime is how long a stored session is taken to be in use before its gateway has spoken.
	LeaseTime = 60 * time.Second
	// StoredLease is how long readers of a disk take a session for live. It adds the longest interval between two pings.
	StoredLease = LeaseTime + 25*time.Second
	// QuietTime is the interval at which a gateway and a quiet client hear of each other. Each notices the loss of the other
	// that much later.
	QuietTime = 25 * time.Second
	// KeepTombstones is how long an owner remembers what has ended, so that an older copy cannot bring it back.
	KeepTombstones = 24 * time.Hour
)

// Deadline returns when a session stops counting, or 0 while its device is here.
func (s Session) Deadline(f *Facts) int64 {
	word := s.Statement()
	end := word.Until
	if s.HasLeft() && s.State.IsContested() {
		// The other owner has given the device its grace.
		end -= f.Grace.Milliseconds()
	}
	if f.GatewayLost != 0 {
		// A gateway that has spoken since was only cut off. After a partition, its statement may arrive before it is a member.
		said := time.UnixMicro(word.At).UnixMilli()
		afterLoss := max(f.GatewayLost, said) + s.afterLoss(f)
		if s.State.IsContested() && word.Here() && f.Guessed != 0 && !s.disprovesGuess(max(said, s.heldUntil(f)), f) {
			// The other owner was right, and has only noticed the loss sooner.
			afterLoss = min(afterLoss, f.Guessed)
		}
		end = earliest(end, afterLoss)
	}
	if end == 0 {
		return 0
	}
	// The device may be waiting to log in.
	return max(end, min(f.LoginsUntil, end+MaxLoginWait.Milliseconds()))
}

// IsOverdue reports whether a session is past its deadline, and counts only until the gateways have answered.
func (s Session) IsOverdue(f *Facts) bool {
	deadline := s.Deadline(f)
	return deadline != 0 && deadline <= f.ClusterNow()
}

// IsConnected reports whether a gateway that is still a member holds the device, and nobody doubts that.
func (s Session) IsConnected(f *Facts) bool {
	return s.State == Shown && s.Statement().Here() && f.GatewayLost == 0
}

// IsInDoubt reports whether another owner may show the session differently, until a gateway has answered this one.
func (s Session) IsInDoubt(f *Facts) bool {
	// While a partition ends, the answer may also come from another gateway, to which the device has moved.
	canAnswer := s.Statement().Gateway != "" && (f.GatewayLost == 0 || f.ClusterNow() < f.MendingUntil)
	return s.State == HeldBack || s.State.IsContested() && canAnswer
}

// OutlivesTombstones reports whether an open session is older than any tombstone that is still kept. Only its gateway can
// vouch for it.
func (s Session) OutlivesTombstones(f *Facts) bool {
	return s.State.IsOpen() && s.age(f) >= KeepTombstones
}

// isVisible reports whether a session is part of the user's state, with or without a connection.
func (s Session) isVisible(f *Facts) bool {
	return s.State.Counts() || s.State == Unattached && s.at > f.Now.UnixMilli()
}

// isLate reports whether the news of a session is so old that its device may have left since.
func (s Session) isLate(f *Facts) bool { return s.age(f) >= AnswerTime }

// age returns the time since the last news of a session.
func (s Session) age(f *Facts) time.Duration {
	news := max(s.version.Millis(), time.UnixMicro(s.Statement().At).UnixMilli())
	return time.UnixMilli(f.ClusterNow()).Sub(time.UnixMilli(news))
}

// afterLoss returns for how many milliseconds a session outlasts its gateway.
func (s Session) afterLoss(f *Facts) int64 {
	if s.Statement().Quiet {
		return (QuietTime + f.Grace).Milliseconds()
	}
	return f.Grace.Milliseconds()
}

// disprovesGuess reports whether a sign of life is from after the other owner had lost the gateway.
func (s Session) disprovesGuess(heard int64, f *Facts) bool { return heard > f.Guessed-s.afterLoss(f) }

// outlastsGuess reports whether a sign of life disproves the other owner's guess, and the device's own grace has not ended.
func (s Session) outlastsGuess(heard int64, f *Facts) bool {
	return s.disprovesGuess(heard, f) && !s.IsOverdue(f)
}

// heldUntil returns until when a lost gateway has surely held the device: for as long as it answered, unless the statement is
// provisional.
func (s Session) heldUntil(f *Facts) int64 {
	if word := s.Statement(); word.At == 0 {
		return word.Opened
	}
	return min(f.GatewayLost-AnswerTime.Milliseconds(), cmp.Or(f.GatewaySilent, f.GatewayLost))
}

// earliest returns the earlier of two times, of which 0 means never.
func earliest(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}
