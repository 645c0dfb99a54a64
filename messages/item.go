package messages

import (
	"encoding/json"
	"time"

	"rollcall/presence"
)

// ItemJSON is one user's presence in the JSON subprotocol and in HTTP answers.
// Times are RFC 3339 in UTC.
type ItemJSON struct {
	User         string        `json:"user"`
	Version      string        `json:"version"`
	Availability string        `json:"availability"`
	Activity     string        `json:"activity"`
	Device       string        `json:"device,omitempty"`
	LastActive   string        `json:"lastActive,omitempty"`
	OutOfOffice  *OOFJSON      `json:"outOfOffice,omitempty"`
	Note         *NoteJSON     `json:"note,omitempty"`
	Location     *LocationJSON `json:"location,omitempty"`
	Forced       *ForcedJSON   `json:"forced,omitempty"`
	UserName     string        `json:"userName,omitempty"` // set if the reader asked for the user by name

	OutsideWorkingHours bool   `json:"outsideWorkingHours,omitempty"`
	BackAt              string `json:"backAt,omitempty"` // when the user is expected back at work
	BackOn              string `json:"backOn,omitempty"` // the working day that begins then, after an absence in whole days
}

// OOFJSON is present in an item while the user is out of office.
type OOFJSON struct {
	Message string `json:"message,omitempty"`
}

// NoteJSON is the status note in an item. Only the note's owner sees Published and Expiry.
type NoteJSON struct {
	Content   string `json:"content"`
	Pinned    bool   `json:"pinned,omitempty"`
	Published string `json:"published,omitempty"`
	Expiry    string `json:"expiry,omitempty"`
}

// LocationJSON is the work location in an item.
type LocationJSON struct {
	Type    string `json:"type"`
	Source  string `json:"source"`
	PlaceID string `json:"placeId,omitempty"`
}

// ForcedJSON is present in a user's own item while a preferred presence is in force.
type ForcedJSON struct {
	Until         string `json:"until,omitempty"`
	WithoutDevice bool   `json:"withoutDevice,omitempty"`
}

// Item converts a state to its JSON form. user is the publisher's id as the viewer writes it. An activity of a newer
// release is shown as the availability's plain activity.
func Item(user string, v presence.Version, s presence.State) ItemJSON {
	it := ItemJSON{
		User: user, Version: v.String(),
		Availability: s.Availability.String(), Activity: s.Activity.OrPlain(s.Availability).String(),
		LastActive: TimeJSON(s.LastActive), OutsideWorkingHours: s.OutsideHours, BackAt: TimeJSON(int64(s.BackAt) * 1000),
		BackOn: s.BackOn.String(),
	}
	if s.Device != presence.DeviceUnknown {
		it.Device = s.Device.String()
	}
	if s.OutOfOffice {
		it.OutOfOffice = &OOFJSON{s.OutOfOfficeMessage}
	}
	if n := s.Note; n.Content != "" {
		it.Note = &NoteJSON{n.Content, n.Pinned, TimeJSON(n.Published), TimeJSON(n.Expiry)}
	}
	if s.LocationSource != presence.SourceNone {
		it.Location = &LocationJSON{s.Location.Type.String(), s.LocationSource.String(), s.Location.PlaceID}
	}
	if s.Forced {
		it.Forced = &ForcedJSON{TimeJSON(s.ForcedUntil), s.WithoutDevice}
	}
	return it
}

// TimeJSON formats Unix milliseconds as the times of an item. It returns "" for 0.
func TimeJSON(ms int64) string {
	if ms == 0 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}

// EncodeItemJSON returns the JSON encoding of [Item].
func EncodeItemJSON(user string, v presence.Version, s presence.State) []byte {
	b, err := json.Marshal(Item(user, v, s))
	if err != nil {
		panic(err) // unreachable: an item has only strings and booleans
	}
	return b
}

// EncodeItem returns the protobuf encoding of [ProtoItem].
func EncodeItem(user string, v presence.Version, s presence.State) []byte {
	it := ProtoItem(user, v, s)
	b, err := it.MarshalVT()
	if err != nil {
		panic(err) // unreachable: the message has no required fields
	}
	return b
}

// ProtoItem is like [Item] for the binary subprotocol.
func ProtoItem(user string, v presence.Version, s presence.State) *PresenceItem {
	it := &PresenceItem{
		User: user, Version: uint64(v), Availability: s.Availability.String(), Activity: s.Activity.OrPlain(s.Availability).String(),
		LastActive: s.LastActive, OutOfOffice: s.OutOfOffice, OutOfOfficeMessage: s.OutOfOfficeMessage,
		Note: FromNote(s.Note), PlaceId: s.Location.PlaceID, OutsideWorkingHours: s.OutsideHours, BackAt: int64(s.BackAt) * 1000,
		BackOn: s.BackOn.String(),
	}
	if s.Device != presence.DeviceUnknown {
		it.Device = s.Device.String()
	}
	if s.LocationSource != presence.SourceNone {
		it.LocationType, it.LocationSource = s.Location.Type.String(), s.LocationSource.String()
	}
	return it
}
