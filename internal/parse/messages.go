package parse

import (
	"strings"

	"rollcall/presence"
)

// Reason is the message of an error without the sentinel of package presence at its end.
func Reason(err error) string {
	reason, _, _ := strings.Cut(err.Error(), ": presence: ")
	return reason
}

// LegalPairs returns the sentence that lists the pairs of availability and activity which check
// accepts. check is one of the Check functions of package presence.
func LegalPairs(check func(presence.Availability, presence.Activity) error) string {
	_, pairs, _ := strings.Cut(Reason(check(presence.PresenceUnknown, presence.ActPresenceUnknown)), "; ")
	return pairs
}
