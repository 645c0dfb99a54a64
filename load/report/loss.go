package report

import (
	"fmt"
	"time"
)

// NamedLosses is the number of losses that a report names.
const NamedLosses = 10

// Loss says who lacks what of whom at the end of a test. Users have the form TENANT/MRI.
type Loss struct {
	Device string `json:"device"` // its kind, or the stream that a backend follows
	Of     string `json:"of"`     // the device's user, or the backend's tenant
	Node   string `json:"node"`   // the address at which it is connected, or has last tried

	Group   string `json:"group,omitempty"`
	Room    string `json:"room,omitempty"`
	Watched string `json:"watched,omitempty"` // the user who is shown wrongly, if it is a single one

	Shown           string `json:"shown"`
	ShownVersion    string `json:"shownVersion,omitempty"`
	Expected        string `json:"expected"`
	ExpectedVersion string `json:"expectedVersion,omitempty"`

	Since time.Time `json:"since"` // the newest change that it lacks, or the loss of its connection
	Count int       `json:"count"` // its part of the metric lost
}

// Viewer names the device and its node.
func (l Loss) Viewer() string { return fmt.Sprintf("%s of %s at %s", l.Device, l.Of, l.Node) }

// Lack says what the device shows, and what it should.
func (l Loss) Lack() string {
	text := "has " + versioned(l.Shown, l.ShownVersion)
	if l.Watched != "" {
		text += " for " + l.Watched
	}
	if l.Group != "" {
		text += " in the group " + l.Group
	}
	if l.Room != "" {
		text += " in the room " + l.Room
	}
	return fmt.Sprintf("%s, and lacks %s since %s", text, versioned(l.Expected, l.ExpectedVersion), l.Since.UTC().Format("15:04:05.000 MST"))
}

func versioned(state, version string) string {
	if version == "" {
		return state
	}
	return state + " (" + version + ")"
}
