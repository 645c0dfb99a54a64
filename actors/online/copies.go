package online

import (
	"cmp"
	"time"

	"rollcall/presence"
)

// This file has the transitions for copies of a session: from the owner's disk, from other nodes' disks, and from the
// previous owner.

func (s Session) onLoaded(e Loaded, f *Facts) (Session, Effects) {
	if !s.State.IsOpen() {
		return s, Effects{}
	}
	if s.Statement().Gateway == "" {
		// Nobody can be asked about the session, so its device counts as having just left.
		s.Device.Statement = presence.Statement{Until: f.ClusterNow() + f.Grace.Milliseconds()}
	}
	// Activity is not stored, so the fade is postponed until the gateway has reported it.
	var alone presence.Record
	alone.Merge(s.Element())
	alone.GraceActivity(e.Shown, f.Now, f.Now.Add(LeaseTime).UnixMilli(), f.IdleAfter)
	return Decode(alone.Elements()[0]), Effects{Ask: AskUnlessConfirmed}
}

func (s Session) onCopied(e Copied, f *Facts) (Session, Effects) {
	if s.State.IsOpen() && e.Copy.State.IsOpen() && s.Stamp() == e.Copy.Stamp() && e.Copy.Statement().Gateway == "" {
		// The copy names no gateway, and has had its one grace.
		return s, Effects{}
	}
	other, effects := e.Copy.onLoaded(Loaded{e.Shown}, f)
	if !s.isVisible(f) && other.isLate(f) {
		other = other.holdBack(f)
	}

	switch {
	case s.State.IsOpen():
		merged := s.merge(other, f)
		effects.Guessed = merged.guessed
		if merged.corrects {
			effects.Store = StoreChange
		}
		return merged.Session, effects
	case s.State == Ended && other.Statement().Gateway != "" && other.Stamp().Compare(s.Stamp()) > 0:
		// The copy is newer than the one that was ended here. If it only confirms the departure, the end covers it too.
		merged := other.merge(s, f)
		effects.Guessed = merged.guessed
		if merged.State.IsContested() {
			other = End(merged.Session, s.at)
		}
	}
	return newer(s, other), effects
}

func (s Session) onHandedOver(e HandedOver, f *Facts) (Session, Effects) {
	var next merger
	switch {
	case e.Copy.State.IsOpen():
		// The previous owner has shown the session, so an end that is stored here only contests it.
		next = e.Copy.merge(s, f)
	case s.State.IsOpen():
		next = s.merge(e.Copy, f)
	default:
		next.Session = newer(s, e.Copy)
	}

	effects := Effects{Guessed: next.guessed}
	isNew := s.State == Absent || next.Stamp() != s.Stamp()
	if isNew && !next.State.IsContested() {
		effects.Store = StoreChange
	}
	return next.Session, effects
}

// newer returns the copy that a disk would keep.
func newer(s, other Session) Session {
	if s.State == Absent {
		return other
	}
	var both presence.Record
	both.Merge(s.Element())
	if both.Merge(other.Element()) {
		return other
	}
	return s
}

// merger is the result of merging two copies.
type merger struct {
	Session
	corrects bool  // it must be stored, because it corrects the newer of the two
	guessed  int64 // see Effects.Guessed
}

// merge combines an open session with another copy.
func (s Session) merge(other Session, f *Facts) merger {
	switch {
	case other.State.IsOpen():
		return mergeOpen(s, other, f.IdleAfter)
	case other.State == Ended:
		return s.contest(other, *f)
	case other.Stamp().Compare(s.Stamp()) < 0:
		return merger{Session: s}
	}
	return merger{Session: other}
}

// contest combines an open session with another owner's end of it.
func (s Session) contest(end Session, f Facts) merger {
	// The other owner's clock may be ahead of this one.
	f.Guessed = max(f.Guessed, min(end.at, f.Now.UnixMilli())+f.Lead)

	word := s.Statement()
	sameWrite := end.version.Millis() == s.version.Millis()
	if sameWrite && s.HasLeft() && !s.outlastsGuess(max(word.Heard, word.Opened), &f) {
		// The other owner has judged an earlier statement, and the departure shows that it was right, or is by now.
		end.version = max(end.version, s.version)
	}
	if end.Stamp().Compare(s.Stamp()) < 0 {
		// The session is newer than the copy that was ended.
		return merger{Session: s, guessed: f.Guessed}
	}

	if s.State.Counts() {
		s.State = Contested
	} else {
		s.State = ContestedHeldBack
	}
	if end.version > s.version && word.Here() {
		// The other owner had later news of the device, so this statement is only provisional until a gateway has spoken.
		s.Device.Statement = presence.Statement{Gateway: word.Gateway, Opened: word.Opened}
	}
	s.version = end.version
	s.node = 0
	return merger{Session: s, guessed: f.Guessed}
}

// mergeOpen chooses the statement, the state and the activity of two open copies.
func mergeOpen(a, b Session, idleAfter time.Duration) merger {
	word := a.Statement()
	if b.Statement().Compare(word) > 0 {
		word = b.Statement()
	}

	// Of two equal reports of activity, the one that assumes less wins, so that handovers do not postpone the fade.
	newest, older := a, b
	if cmp.Or(a.Stamp().Compare(b.Stamp()), cmp.Compare(a.reported(), b.reported()), cmp.Compare(b.Device.LastActive, a.Device.LastActive)) < 0 {
		newest, older = b, a
	}

	next := merger{Session: newest}
	said := newest.Element().Said(idleAfter)
	faded := said != newest.version.Millis()
	switch {
	case faded && said < max(older.Element().Said(idleAfter), older.reported()):
		// Activity is not stored, so an owner's fade to idle is a guess too. The other copy shows that it was wrong.
		next.Session = older
		next.version = newest.version + 1
		next.corrects = true
	case newest.version.Millis() == older.version.Millis() && older.reported() > newest.reported():
		// The newest copy is the older one with another statement.
		next.Device.LastActive = older.Device.LastActive
		next.Device.Known = older.Device.Known
	}
	next.Device.Statement = word
	return next
}

// reported returns the last activity that the device has reported, as opposed to one that an owner has assumed.
func (s Session) reported() int64 { return cmp.Or(s.Device.Known, s.Device.LastActive) }
