package native

import "time"

// LastHeard implements actors.Conn. The socket reads the machine's clock, and the endpoint that of the node.
func (s *stream) LastHeard() time.Time { return s.ws.LastHeard().Add(s.api.clockAhead) }

// Proof is an optional method of actors.Conn.
func (s *stream) Proof(now time.Time) time.Time {
	if at := s.signs.Proof(now.Sub(s.api.began)); at != 0 {
		return s.api.began.Add(at)
	}
	return time.Time{}
}
