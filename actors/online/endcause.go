package online

// This file names the reasons for which a device's session ends without a sign-out.
//
// A front end or an endpoint knows why a connection ended, and the endpoint reports that in its
// statement. The user's owner adds the loss of a gateway, and records the cause in the history when the session ends.

// Cause is the reason why a device is absent.
type Cause uint8

// The values of Cause. They are sent between nodes and stored in the history, so new ones go at the end.
const (
	UnknownCause Cause = iota
	Closed
	Dropped
	Silent
	Asleep
	Slow
	Refused
	TokenExpired
	TokenForbidden
	Revoked
	Deactivated
	Disconnected
	NodeShutdown
	NodeLost
	NodePaused
	Moved
)

// CauseFromWire converts a cause from a message. A cause that only a later release knows is UnknownCause.
func CauseFromWire(n uint32) Cause {
	if n >= uint32(len(causes)) {
		return UnknownCause
	}
	return Cause(n)
}

var causes = [...]struct {
	name, text string
	ofNode     bool // the subject of text is the device's node
}{
	Closed:         {name: "closed", text: "the client closed the connection"},
	Dropped:        {name: "dropped", text: "the client or its network dropped the connection"},
	Silent:         {name: "silent", text: "the client fell silent"},
	Asleep:         {name: "asleep", text: "it went to sleep"},
	Slow:           {name: "slow", text: "disconnected it for not keeping up with its updates", ofNode: true},
	Refused:        {name: "refused", text: "disconnected it for breaking a rule or limit of the protocol", ofNode: true},
	TokenExpired:   {name: "tokenExpired", text: "its token expired"},
	TokenForbidden: {name: "tokenForbidden", text: "its token lacked a permission"},
	Revoked:        {name: "revoked", text: "its token or API key was revoked"},
	Deactivated:    {name: "deactivated", text: "the person was deactivated in the directory"},
	Disconnected:   {name: "disconnected", text: "an operator disconnected it"},
	NodeShutdown:   {name: "nodeShutdown", text: "was shut down", ofNode: true},
	NodeLost:       {name: "nodeLost", text: "died, restarted or was cut off", ofNode: true},
	NodePaused:     {name: "nodePaused", text: "was paused", ofNode: true},
	Moved:          {name: "moved", text: "sent it away to spread the clients, and it did not connect again", ofNode: true},
}

// Interrupts reports whether a connection has ended against the will of a device that may come back.
func (c Cause) Interrupts() bool {
	return c == Dropped || c == Slow || c == TokenExpired || c == NodeShutdown || c == NodePaused
}

// String returns the name of the cause in JSON, or "" for UnknownCause.
func (c Cause) String() string { return causes[c].name }

// Text returns the cause as a clause in the past tense, in which "it" is the device. node is the name of the node that
// the device was connected to, and may be empty.
func (c Cause) Text(node string) string {
	switch {
	case !causes[c].ofNode:
		return causes[c].text
	case node == "":
		return "its node " + causes[c].text
	}
	return "its node " + node + " " + causes[c].text
}
