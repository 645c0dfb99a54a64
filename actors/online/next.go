package online

import (
	"time"

	"rollcall/presence"
)

// Event is something that an owner learns about a session.
type Event interface{ event() }

type (
	// Stated is a gateway's statement, or its answer to an inquiry.
	Stated struct {
		Word       presence.Statement
		LastActive int64          // the device's last activity, a local time; 0 if the gateway does not tell
		Heard      int64          // the device's last sign of life
		Known      presence.Stamp // the session's stamp as the gateway knows it; zero if it does not
	}
	// Greeted is the device's hello at a gateway. The session follows it there until that gateway's statement arrives.
	Greeted struct {
		Gateway string
		Opened  int64
	}
	// Published follows a write of the client, which the record has applied.
	Published struct {
		Word     presence.Statement // that which came with the write
		Replaced Session            // the session before the write
	}
	// Loaded means that the session was just read from the store, where the user had the given state.
	Loaded struct{ Shown presence.State }
	// Copied brings a stored copy from another node, where the user had the given state.
	Copied struct {
		Copy  Session
		Shown presence.State
	}
	// HandedOver brings the session from the memory of the user's previous owner.
	HandedOver struct{ Copy Session }
	// Unshown means that watchers have not been shown the session.
	Unshown struct{}
	// ShownOffline means that watchers see the user as offline after a handover.
	ShownOffline struct{}
	// Asked ends an inquiry. All gateways have answered or have had time to, and each answer has been Stated.
	Asked struct {
		Began   int64
		About   presence.Statement // the session's statement at that time
		Reached bool               // the gateway that had made that statement was among those that were asked
		Denied  bool               // it has answered that it does not know the device
	}
)

func (Stated) event()       {}
func (Greeted) event()      {}
func (Published) event()    {}
func (Loaded) event()       {}
func (Copied) event()       {}
func (HandedOver) event()   {}
func (Unshown) event()      {}
func (ShownOffline) event() {}
func (Asked) event()        {}

// Effects are what an owner must do after an event.
type Effects struct {
	Store Store
	Ask   Ask
	// Republish makes the gateway ping a client that it holds, and publish the session again.
	Republish bool
	// Confirmed says that the session's gateway has just spoken for it.
	Confirmed bool
	// Guessed is the next value of Facts.Guessed, or 0 if that stays.
	Guessed int64
}

// Store says whether the next session must be stored, and why.
type Store uint8

const (
	// StoreNothing means that only the owner's memory changes.
	StoreNothing Store = iota
	// StoreStatement means that only the statement has changed, which nobody sees.
	StoreStatement
	// StoreChange means that the user's state may have changed.
	StoreChange
	// StoreRefutation means that another owner may have announced the session's end, and must be outbid.
	StoreRefutation
)

// Ask says whether an event makes the owner ask the gateways.
type Ask uint8

const (
	// AskNothing leaves the next inquiry to the session's deadline.
	AskNothing Ask = iota
	// AskUnlessConfirmed asks after AnswerTime, unless the gateway speaks first.
	AskUnlessConfirmed
	// AskAgain repeats an inquiry after RetryTime.
	AskAgain
)

// GatewayOf names the gateway that the Facts for an event must describe. It returns "" if the event's rules need none.
func GatewayOf(s Session, event Event) string {
	switch e := event.(type) {
	case Stated:
		return e.Word.Gateway
	case Loaded, ShownOffline, Asked:
		return s.Statement().Gateway
	}
	return ""
}

// Next returns what becomes of a session after an event. A client's write is no event: the record applies it, with [Attach]
// for a device, and Published follows.
func Next(s Session, event Event, f *Facts) (Session, Effects) {
	switch e := event.(type) {
	case Stated:
		return s.onStated(e, f)
	case Greeted:
		return s.onGreeted(e)
	case Published:
		return s.onPublished(e, f)
	case Loaded:
		return s.onLoaded(e, f)
	case Copied:
		return s.onCopied(e, f)
	case HandedOver:
		return s.onHandedOver(e, f)
	case Unshown:
		return s.holdBack(f), Effects{}
	case ShownOffline:
		return s.onShownOffline(f), Effects{}
	case Asked:
		return s.onAsked(e, f)
	}
	return s, Effects{}
}

func (s Session) onStated(e Stated, f *Facts) (Session, Effects) {
	if !s.State.IsOpen() {
		return s, Effects{Republish: true}
	}
	if !s.Accepts(e.Word) {
		// The statement has been overtaken.
		return s, Effects{}
	}
	old := s.Statement()
	s.Device.Statement = e.Word

	var effects Effects
	if s.State.IsContested() {
		// Nothing of a contested session is stored until the guess is refuted.
		if restored, refuted := s.refute(e, f); refuted {
			s = restored
			effects.Store = StoreRefutation
		}
	} else {
		// The next version replaces no later write of the client.
		if isNews(e.Word, old) {
			s.version++
			effects.Store = StoreStatement
		}
		if active := s.withActivity(e.LastActive, f); active != s {
			if active.version != s.version {
				effects.Store = StoreChange
			}
			s = active
		}
	}

	// Only a new write settles a guess that the statement could not refute, or brings what the owner has missed.
	lacksWrite := s.State.IsContested() || s.Stamp().Compare(e.Known) < 0
	effects.Republish = e.Word.Here() && lacksWrite
	return s, effects
}

// isNews reports whether a statement says more than the older one. One without a time is provisional: the gateway is about
// to make the real one.
func isNews(word, old presence.Statement) bool {
	repeats := old.At != 0 && old.Gateway == word.Gateway && old.Opened == word.Opened && old.Until == word.Until && old.Quiet == word.Quiet
	return word.At != 0 && !repeats
}

// withActivity returns the session with the last activity that its gateway reports. It gets the next version if it thereby
// becomes idle, or stops being idle.
func (s Session) withActivity(lastActive int64, f *Facts) Session {
	assumed := s.Device.Known != 0
	if s.State != Shown || lastActive == 0 || !assumed && lastActive <= s.Device.LastActive {
		return s
	}
	var alone presence.Record
	element := s.Element()
	alone.Merge(element)
	used := presence.Mutation{
		Op: presence.Lease, Key: s.Key, Expires: element.Expires, Value: presence.Session{LastActive: lastActive}, IdleAfter: f.IdleAfter,
	}
	next := presence.Stamp{Version: s.version + 1, Node: s.node}
	_, _ = alone.Apply([]presence.Mutation{used}, next, f.Now) // it cannot fail for a session that counts
	return Decode(alone.Elements()[0])
}

// refute returns a contested session as an ordinary one. It reports whether the statement refutes the guess.
func (s Session) refute(e Stated, f *Facts) (restored Session, refuted bool) {
	s.State = Shown
	s.version++
	s.node = e.Known.Node
	if s.node == 0 || s.node == guess {
		// The gateway does not know who has stamped the session.
		s.node = f.Node
	}
	s.at = 0
	return s, f.Guessed != 0 && s.outlastsGuess(e.Heard, f)
}

func (s Session) onGreeted(e Greeted) (Session, Effects) {
	provisional := presence.Statement{Gateway: e.Gateway, Opened: e.Opened}
	if !s.Accepts(provisional) || s.AsleepUntil() != 0 {
		return s, Effects{}
	}
	s.Device.Statement = provisional
	return s, Effects{Ask: AskUnlessConfirmed}
}

func (s Session) onPublished(e Published, f *Facts) (Session, Effects) {
	// The departure may have overtaken such a publish, and found no session.
	opensLate := !e.Replaced.State.IsOpen() && s.isLate(f)
	switch {
	case !s.State.IsOpen(), s.State.IsContested():
		return s, Effects{}
	case opensLate && e.Replaced.isVisible(f):
		// The device returns from the background, and would vanish if it were held back.
		return s, Effects{Ask: AskUnlessConfirmed}
	case opensLate:
		return s.holdBack(f), Effects{}
	}
	return s, Effects{Confirmed: e.Word.Gateway != "" && e.Word == s.Statement()}
}

func (s Session) onShownOffline(f *Facts) Session {
	if !s.State.IsContested() {
		return s
	}
	if s.Statement().Here() && f.Guessed != 0 && s.disprovesGuess(s.heldUntil(f), f) {
		// The gateway is lost and can refute nothing, but it still answered when the other owner had begun the grace. That
		// owner was only cut off.
		return s
	}
	return s.holdBack(f)
}

func (s Session) onAsked(e Asked, f *Facts) (Session, Effects) {
	if !s.State.IsOpen() {
		return s, Effects{}
	}
	deadline := s.Deadline(f)
	graceIsOver := deadline != 0 && deadline <= e.Began
	denied := e.Denied && s.Statement().Here() && s.Statement() == e.About

	// A gateway that was heard shortly before the inquiry may be returning.
	gatewayIsGone := f.GatewayLost != 0 && f.GatewayLost <= e.Began-AnswerTime.Milliseconds()
	waitsInVain := s.State == HeldBack && !e.Reached
	// No watcher was shown such a session, so it gets no grace.
	unvouched := waitsInVain && gatewayIsGone && s.OutlivesTombstones(f)

	// When a partition ends, the device may be at a gateway that is not a member again yet. The signs are the return of
	// another gateway, and late news of the session's own.
	mayBeUnasked := e.Began < f.MendingUntil || waitsInVain && f.Now.Sub(time.UnixMilli(s.at)) < AnswerTime

	nobodyHoldsIt := graceIsOver || denied || unvouched
	switch {
	case nobodyHoldsIt && mayBeUnasked:
		return s, Effects{Ask: AskAgain}
	case nobodyHoldsIt:
		return End(s, f.Now.UnixMilli()), Effects{Store: StoreChange}
	case s.State == HeldBack && e.Reached:
		// Its gateway has not denied it.
		return s.show(), Effects{}
	case s.State == HeldBack && gatewayIsGone && !mayBeUnasked:
		// Nobody can tell, so the device gets the rest of its grace.
		return s.show(), Effects{}
	}
	return s, Effects{}
}

// holdBack keeps an open session out of the user's state. One that names no gateway stays, because nobody could confirm it.
func (s Session) holdBack(f *Facts) Session {
	if !s.State.IsOpen() || s.Statement().Gateway == "" {
		return s
	}
	if s.State.IsContested() {
		s.State = ContestedHeldBack
	} else {
		s.State = HeldBack
	}
	s.at = f.Now.UnixMilli()
	return s
}

func (s Session) show() Session {
	s.State = Shown
	s.at = 0
	return s
}

// AsleepUntil returns when the session of a sleeping device ends, or 0 if it does not sleep.
func (s Session) AsleepUntil() int64 {
	if word := s.Statement(); Cause(word.Cause) == Asleep {
		return word.Until
	}
	return 0
}
