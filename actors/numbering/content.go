package numbering

import (
	"github.com/cespare/xxhash/v2"

	"rollcall/presence"
	"rollcall/presence/shard"
)

// Content is a checksum of what a viewer is shown. Zero means that there is no state, or that it is not known.
type Content uint32

// ContentBits is the width of a Content. It leaves room for the flags of a watch.
const ContentBits = 29

// ContentOf returns the checksum of a public state, and of the blocks that an observer gets with it. It ignores what
// [presence.State.Visible] ignores. Gateways and owners compare the results, so a change needs a new protocol version.
func ContentOf(s *presence.State, blocked []uint64) Content {
	active := uint64(s.LastActive)
	if s.Availability != presence.Offline {
		active = min(active, 1)
	}
	sum := shard.SplitMix(uint64(s.Availability) | uint64(s.Activity)<<8 | uint64(s.Device)<<16 |
		uint64(s.Location.Type)<<24 | uint64(s.LocationSource)<<32 |
		bit(s.OutOfOffice)<<40 | bit(s.OutsideHours)<<41 | bit(s.Note.Pinned)<<42)
	sum = shard.SplitMix(shard.SplitMix(sum^active) ^ uint64(s.BackAt) ^ uint64(s.BackOn)<<32)
	for i, text := range [...]string{s.Note.Content, s.OutOfOfficeMessage, s.Location.PlaceID, s.Note.Data} {
		if text != "" {
			sum = shard.SplitMix((sum + uint64(i)) ^ xxhash.Sum64String(text))
		}
	}
	for _, viewer := range blocked {
		sum += shard.SplitMix(viewer)
	}
	return max(Content(sum>>(64-ContentBits)), 1)
}

func bit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}
