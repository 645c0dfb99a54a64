package front

import (
	"time"

	"rollcall/internal/parse"
	"rollcall/messages"
)

// ParseTime reads a time of the years 1 to 9999. Without an offset of its own it is
// one of zone, and an error where that is nil.
func ParseTime(text string, zone *time.Location) (time.Time, error) {
	t, err := parse.Reference{Zone: zone}.Time(text)
	if err != nil {
		return time.Time{}, messages.ErrBadRequest.With(err.Error())
	}
	return t, nil
}
