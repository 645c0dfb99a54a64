package shortrecord

import (
	"encoding/binary"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	// lateness is the most by which a state's version can be later than the newest element.
	lateness = uint64(10*time.Second/time.Millisecond) << 16
	// timeSize is the length of a time in Unix ms as a varint, for the years 1971 to 2109.
	timeSize = 6
)

// seen holds the values that scan found in the complete fields of a message.
type seen struct {
	newest  uint64 // highest version of any element
	version uint64 // version of the state; 0 if the field is missing
	rest    []byte // the truncated last field
}

func scan(b []byte, element, version byte) (s seen) {
	for s.rest = b; len(s.rest) > 0; {
		tag := s.rest[0]
		n := protowire.ConsumeFieldValue(protowire.Number(tag>>3), protowire.Type(tag&7), s.rest[1:])
		if n < 0 {
			return s
		}
		switch field := s.rest[1 : 1+n]; tag {
		case element:
			content, _ := protowire.ConsumeBytes(field)
			s.newest = max(s.newest, stamp(content))
		case version:
			s.version, _ = protowire.ConsumeFixed64(field)
		}
		s.rest = s.rest[1+n:]
	}
	return s
}

// stamp returns the version of an encoded element, or 0.
func stamp(element []byte) (version uint64) {
	for len(element) > 0 {
		tag := element[0]
		n := protowire.ConsumeFieldValue(protowire.Number(tag>>3), protowire.Type(tag&7), element[1:])
		if n < 0 {
			return 0
		}
		if tag == elementStamp {
			version, _ = protowire.ConsumeFixed64(element[1:])
			return version
		}
		element = element[1+n:]
	}
	return 0
}

// complete infers the missing bytes of the version or time in s.rest and appends them to b. It also returns how many
// bytes are still missing. version and ms are the tags of those two fields.
func (s *seen) complete(b []byte, lost int, version, ms byte) ([]byte, int, bool) {
	if len(s.rest) == 0 {
		return nil, 0, false
	}
	var whole []byte
	switch had := s.rest[1:]; {
	case s.rest[0] == version && len(had) < 8:
		whole = binary.LittleEndian.AppendUint64(nil, latest(little(had, 8), 8*len(had), s.newest+lateness))
	case s.rest[0] == ms && len(had) < timeSize && s.version != 0: // a wake time, which is later than the state's version
		whole = protowire.AppendVarint(nil, earliest(little(had, 7), 7*len(had), s.version>>16))
	case s.rest[0] == ms && len(had) < timeSize:
		whole = protowire.AppendVarint(nil, latest(little(had, 7), 7*len(had), (s.newest+lateness)>>16))
	default:
		return nil, 0, false
	}
	missing := len(whole) - (len(s.rest) - 1)
	if missing < 0 || missing > lost { // the field cannot be a truncated time
		return nil, 0, false
	}
	return append(b[:len(b):len(b)], whole[len(whole)-missing:]...), lost - missing, true
}

// little decodes a little-endian number, using the given number of low bits from each byte.
func little(b []byte, bits int) (n uint64) {
	for i, x := range b {
		n |= uint64(x) & (1<<bits - 1) << (bits * i)
	}
	return n
}

// latest returns the greatest number up to bound whose lowest bits equal low.
func latest(low uint64, bits int, bound uint64) uint64 {
	n := bound>>bits<<bits | low
	if n > bound && n >= 1<<bits {
		n -= 1 << bits
	}
	return n
}

// earliest returns the smallest number from bound upwards whose lowest bits equal low.
func earliest(low uint64, bits int, bound uint64) uint64 {
	n := bound>>bits<<bits | low
	if n < bound {
		n += 1 << bits
	}
	return n
}
