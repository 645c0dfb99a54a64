package messages

import (
	"bytes"
	"cmp"
	"time"

	"rollcall/internal/jsonout"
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
	Content   string  `json:"content"`
	Pinned    bool    `json:"pinned,omitempty"`
	Published string  `json:"published,omitempty"`
	Expiry    string  `json:"expiry,omitempty"`
	Data      RawJSON `json:"data,omitempty"`
}

// RawJSON is the text of a JSON value, or empty for none. It is like a json.RawMessage that can be compared.
type RawJSON string

// MarshalJSON implements json.Marshaler.
func (r RawJSON) MarshalJSON() ([]byte, error) { return []byte(cmp.Or(r, "null")), nil }

// UnmarshalJSON implements json.Unmarshaler.
func (r *RawJSON) UnmarshalJSON(text []byte) error {
	if string(text) != "null" {
		*r = RawJSON(text)
	}
	return nil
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
	if n := s.Note; !n.Empty() {
		it.Note = &NoteJSON{n.Content, n.Pinned, TimeJSON(n.Published), TimeJSON(n.Expiry), RawJSON(n.Data)}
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
	// Package time formats RFC 3339 much faster than any layout with milliseconds.
	t := time.UnixMilli(ms).UTC()
	var room [32]byte
	b := t.AppendFormat(room[:0], time.RFC3339)
	n := t.Nanosecond() / int(time.Millisecond)
	return string(append(b[:len(b)-1], '.', byte('0'+n/100), byte('0'+n/10%10), byte('0'+n%10), 'Z'))
}

// EncodeItemJSON returns the JSON encoding of [Item].
func EncodeItemJSON(user string, v presence.Version, s presence.State) []byte {
	it := Item(user, v, s)
	var room [512]byte
	b := it.AppendMembers(append(room[:0], '{'))
	return bytes.Clone(append(b, '}'))
}

// AppendMembers appends the item's JSON encoding without the outer braces. It is several times faster than encoding/json.
func (it *ItemJSON) AppendMembers(b []byte) []byte {
	b = jsonout.String(b, `"user":`, it.User)
	b = jsonout.String(b, `,"version":`, it.Version)
	b = jsonout.String(b, `,"availability":`, it.Availability)
	b = jsonout.String(b, `,"activity":`, it.Activity)
	b = jsonout.Optional(b, `,"device":`, it.Device)
	b = jsonout.Optional(b, `,"lastActive":`, it.LastActive)
	if o := it.OutOfOffice; o != nil {
		b = append(b, `,"outOfOffice":{`...)
		b = jsonout.Optional(b, `"message":`, o.Message)
		b = append(b, '}')
	}
	if n := it.Note; n != nil {
		b = jsonout.String(b, `,"note":{"content":`, n.Content)
		b = jsonout.Flag(b, `,"pinned":`, n.Pinned)
		b = jsonout.Optional(b, `,"published":`, n.Published)
		b = jsonout.Optional(b, `,"expiry":`, n.Expiry)
		if n.Data != "" {
			b = append(append(b, `,"data":`...), n.Data...)
		}
		b = append(b, '}')
	}
	if l := it.Location; l != nil {
		b = jsonout.String(b, `,"location":{"type":`, l.Type)
		b = jsonout.String(b, `,"source":`, l.Source)
		b = jsonout.Optional(b, `,"placeId":`, l.PlaceID)
		b = append(b, '}')
	}
	if f := it.Forced; f != nil {
		b = append(b, `,"forced":{`...)
		b = jsonout.Optional(b, `"until":`, f.Until)
		if f.Until != "" && f.WithoutDevice {
			b = append(b, ',')
		}
		b = jsonout.Flag(b, `"withoutDevice":`, f.WithoutDevice)
		b = append(b, '}')
	}
	b = jsonout.Optional(b, `,"userName":`, it.UserName)
	b = jsonout.Flag(b, `,"outsideWorkingHours":`, it.OutsideWorkingHours)
	b = jsonout.Optional(b, `,"backAt":`, it.BackAt)
	return jsonout.Optional(b, `,"backOn":`, it.BackOn)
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
