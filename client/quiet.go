package client

// SetQuiet says whether nobody looks at what the client shows, as in a minimised window. The changes of watched users and
// groups then arrive together, at least every 25 s. Answers, rooms and the first states of new watches never wait. After
// SetQuiet(false) all are current within 0.3 s and a round trip.
//
// The device stays online while it is quiet, but its silent loss is noticed up to 25 s later. The setting lasts across
// reconnects. SetQuiet does not block, and may be called as often as a window is shown or hidden.
func (c *Client) SetQuiet(quiet bool) {
	c.quiet.Store(quiet)
	for _, m := range c.connections() {
		nudge(m.wake)
	}
}
