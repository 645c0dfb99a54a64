package presence

import "cmp"

// Statement is a gateway's word on whether a device is connected to it. Its times are read from the cluster's clock.
type Statement struct {
	Gateway string // the name of the gateway's process; empty if no gateway has spoken of the session
	Opened  int64  // when the connection was opened, in Unix milliseconds
	At      int64  // when the gateway made the statement, in Unix microseconds
	Until   int64  // when the grace of a device that has left ends, in Unix milliseconds; 0 while it is here
	Heard   int64  // the last sign of life of a device that has left, in Unix milliseconds; 0 if unknown
	Cause   uint8  // why the connection has ended; it only explains a presence
	Quiet   bool   // the client has been quiet on this connection, so it may need longer to notice the gateway's loss
}

// Here reports whether a gateway holds the device.
func (s Statement) Here() bool { return s.Gateway != "" && s.Until == 0 }

// Compare returns -1, 0 or +1 if s is older than, equal to or newer than o. Every statement about a later connection is
// newer than all about an earlier one.
func (s Statement) Compare(o Statement) int {
	return cmp.Or(
		cmp.Compare(s.Opened, o.Opened), cmp.Compare(s.At, o.At), cmp.Compare(s.Gateway, o.Gateway),
		cmp.Compare(s.Until, o.Until), cmp.Compare(s.Heard, o.Heard), cmp.Compare(s.Cause, o.Cause), compareBool(s.Quiet, o.Quiet),
	)
}
