// Package shortrecord repairs records and messages that the first release truncated. It is pure.
//
// That release overestimated a message's size by one byte for each location without type and place. The result starts
// with that many zeros and lacks that many bytes at its end. No valid message starts with a zero. The missing bytes are
// the flag for blocks or the high bytes of a time, which can be inferred from the message's other times.
package shortrecord

import (
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// Protobuf tags of the fields that a message can end with, and of the fields that are read to reach them.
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

// mostLost is the largest number of missing bytes, because a user has at most three locations.
const mostLost = 3

// IsShort reports whether b starts with a zero, as truncated records and messages do.
func IsShort(b []byte) bool { return len(b) > 0 && b[0] == 0 }

// part splits a truncated message into the number of missing bytes and the bytes that are present.
func part(b []byte) (lost int, body []byte, ok bool) {
	for lost < len(b) && b[lost] == 0 {
		lost++
	}
	return lost, b[lost:], 0 < lost && lost <= mostLost
}

// Stored repairs a truncated messages.Stored. It returns false if b is not one.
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

// Delta repairs a truncated messages.Delta of a change that was made just before now. It returns false if b is not one.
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

// enter returns the content of the field at the start of b, if it has the given tag and lacks exactly lost bytes.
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
