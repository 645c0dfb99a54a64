package kv

import "errors"

// Errors of writes and reads. Package persistence exports and documents them.
var (
	ErrOverloaded  = errors.New("persistence: too many operations are waiting, try again later")
	ErrStorageLow  = errors.New("persistence: free disk space is low, commits are refused until there is room")
	ErrClosed      = errors.New("persistence: the store is closed")
	ErrFailed      = errors.New("persistence: the store has failed")
	ErrTooBig      = errors.New("persistence: the value is too big")
	ErrUnreadable  = errors.New("persistence: the value could not be read back")
	ErrCorrupt     = errors.New("persistence: stored data is corrupt")
	ErrQuarantined = errors.New("persistence: the stored value could not be read and was put aside")
)
