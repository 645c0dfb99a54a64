package presence

import "errors"

// Errors to match with [errors.Is]. They are wrapped in a message that names the invalid field. The message never
// quotes a note or an automatic reply.
var (
	ErrBadID      = errors.New("presence: bad id")
	ErrPair       = errors.New("presence: illegal availability and activity")
	ErrDuration   = errors.New("presence: bad duration")
	ErrNote       = errors.New("presence: bad note")
	ErrNoSession  = errors.New("presence: no such session")
	ErrValue      = errors.New("presence: bad value")
	ErrPolicy     = errors.New("presence: bad policy")
	ErrClockAhead = errors.New("presence: clock too far ahead")
	// ErrStale means that the stamp of a change is not newer than the stored stamp, so replicas would ignore the
	// change. It indicates that the caller's clock has not observed the stored versions.
	ErrStale = errors.New("presence: stamp is not newer than the stored one")
)
