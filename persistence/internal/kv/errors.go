package kv

import "errors"

// Errors of commits and reads.
var (
	// ErrOverloaded: the queue is full; nothing was stored, try again later.
	ErrOverloaded = errors.New("persistence: too many operations are waiting, try again later")
	// ErrStorageLow: the disk is nearly full; nothing was stored. Reads go on.
	ErrStorageLow = errors.New("persistence: free disk space is low, commits are refused until there is room")
	// ErrClosed: the store is closed or closing.
	ErrClosed = errors.New("persistence: the store is closed")
	// ErrFailed: an earlier storage error ended this store. Whether a commit
	// answered with it is on the disk is not known.
	ErrFailed = errors.New("persistence: the store has failed")
	// ErrTooBig: one value is larger than maxValue; nothing was stored.
	ErrTooBig = errors.New("persistence: the value is too big")
	// ErrUnreadable: what was to be stored could not be read back; nothing was
	// stored.
	ErrUnreadable = errors.New("persistence: the value could not be read back")
	// ErrCorrupt: a stored value does not match its checksum or its form.
	ErrCorrupt = errors.New("persistence: stored data is corrupt")
	// ErrQuarantined: what was stored could not be read and was quarantined. Other nodes
	// may have it.
	ErrQuarantined = errors.New("persistence: the stored value could not be read and was put aside")
)
