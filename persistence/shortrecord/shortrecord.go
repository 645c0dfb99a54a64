// Package shortrecord completes records and messages that the first release has written
// a byte short. It is pure.
//
// For each location without type and place that release counted a byte more than
// it wrote, and it wrote from the end of a buffer and read from its beginning: what
// came out is as many zeros, then the message without as many of its last bytes.
// Nothing else begins with a zero. The missing part is the end of a time, which can
// be told from its beginning and from the times beside it, or that blocks exist.
package shortrecord

import (
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// The fields that a message of each kind can end with, and those on the way there.
const (
	storedElement = 1<<3 | byte(protowire.BytesType)
	storedVersion = 3<<3 | byte(protowire.Fixed64Type)
	storedWake    = 4<<3 | byte(protowire.VarintType)
	storedBlocks  = 5<<3 | byte(protowire.VarintType)

	deltaID     = 1<<3 | byte(protowire.VarintType)
	deltaCopy   = 2<<3 | byte(protowire.BytesType)
	copyElement = 2<<3 | byte(protowire.BytesType)
	copyVersion = 4<<3 | byte(protowire.Fixed64Type)
	copyWake    = 5<<3 | byte(protowire.VarintType)
	copyFeed    = 6<<3 | byte(protowire.BytesType)
	feedAt      = 4<<3 | byte(protowire.VarintType)

	elementStamp = 2<<3 | byte(protowire.Fixed64Type)
)

// mostLost is how many bytes are looked for: a user has three locations.
const mostLost = 3

// IsShort tells whether b begins as such a record or message does.
func IsShort(b []byte) bool { return len(b) > 0 && b[0] == 0 }

// part parts what was written short into the number of bytes that it lacks and
// those that it has.
func part(b []byte) (lost int, body []byte, ok bool) {
	for lost < len(b) && b[lost] == 0 {
		lost++
	}
	return lost, b[lost:], 0 < lost && lost <= mostLost
}

// Stored completes a messages.Stored; false if b is something else.
func Stored(b []byte) ([]byte, bool) {
	lost, body, ok := part(b)
	if !ok {
		return nil, false
	}
	blocks := []byte{storedBlocks, 1}
	s := scan(body, storedElement, storedVersion)
	if len(s.rest) > 0 && s.rest[0] != storedBlocks {
		if body, lost, ok = s.complete(body, lost, storedVersion, storedWake); !ok {
			return nil, false
		}
		s.rest = nil
	}
	switch lost + len(s.rest) {
	case 0:
		return body, true
	case len(blocks):
		return append(body[:len(body):len(body)], blocks[len(s.rest):]...), true
	}
	return nil, false
}

// Delta completes a messages.Delta of a user who has changed just now; false if b
// is something else.
func Delta(b []byte, now time.Time) ([]byte, bool) {
	lost, body, ok := part(b)
	if !ok || len(body) == 0 || body[0] != deltaID {
		return nil, false
	}
	_, n := protowire.ConsumeVarint(body[1:])
	if n < 0 {
		return nil, false
	}
	user, ok := enter(body[1+n:], deltaCopy, lost)
	if !ok {
		return nil, false
	}
	s := scan(user, copyElement, copyVersion)
	if feed, ok := enter(s.rest, copyFeed, lost); ok {
		s = scan(feed, 0, 0)
		s.newest = uint64(now.UnixMilli()) << 16
		body, lost, ok = s.complete(body, lost, 0, feedAt)
		return body, ok && lost == 0
	}
	body, lost, ok = s.complete(body, lost, copyVersion, copyWake)
	return body, ok && lost == 0
}

// enter gives the content of a field that is the last one and lacks so many bytes.
func enter(b []byte, tag byte, lost int) ([]byte, bool) {
	if len(b) < 2 || b[0] != tag {
		return nil, false
	}
	size, n := protowire.ConsumeVarint(b[1:])
	if n < 0 || size != uint64(len(b)-1-n+lost) {
		return nil, false
	}
	return b[1+n:], true
}
