package scenario

import "slices"

// State is an availability and activity that a device publishes.
type State uint8

// The states that simulated users take. A device may publish all of them.
const (
	Available State = iota
	Busy
	InACall
	InAMeeting
	Presenting
	Away
	BeRightBack
	Idle
	states
)

var words = [states][2]string{
	Available:   {"Available", "Available"},
	Busy:        {"Busy", "Busy"},
	InACall:     {"Busy", "InACall"},
	InAMeeting:  {"Busy", "InAConferenceCall"},
	Presenting:  {"DoNotDisturb", "Presenting"},
	Away:        {"Away", "Away"},
	BeRightBack: {"BeRightBack", "BeRightBack"},
	Idle:        {"AvailableIdle", "Inactive"},
}

// ranks lists the states from the one that a node shows last to the one that hides all others.
var ranks = []State{Away, BeRightBack, Idle, Available, Busy, InACall, InAMeeting, Presenting}

// Outranks reports whether a user who has both states is shown as s.
func (s State) Outranks(other State) bool { return slices.Index(ranks, s) > slices.Index(ranks, other) }

// Availability returns the state's availability as the protocol spells it.
func (s State) Availability() string { return words[s][0] }

// Activity returns the state's activity as the protocol spells it.
func (s State) Activity() string { return words[s][1] }
