package peers

import (
	"errors"
	"runtime"
	"slices"
	"sync"

	"rollcall/messages"
	"rollcall/panics"
)

// minShare is the smallest number of states that is worth a goroutine.
const minShare = 128

// marshal encodes an envelope, and its states on all CPUs if there are many. Protobuf reads a concatenation of encodings as
// one message with all their fields.
func marshal(e *messages.Envelope, log *panics.Log) ([]byte, error) {
	all := e.Notifies
	shares := min(len(all)/minShare, runtime.GOMAXPROCS(0))
	if shares < 2 {
		return e.MarshalVT()
	}
	parts, errs := make([][]byte, shares+1), make([]error, shares+1)
	var encoding sync.WaitGroup
	for i := range shares {
		share := &messages.Envelope{Notifies: all[i*len(all)/shares : (i+1)*len(all)/shares]}
		encoding.Go(func() {
			defer log.All("the encoding of states for another node")
			parts[i+1], errs[i+1] = share.MarshalVT()
		})
	}
	e.Notifies = nil
	parts[0], errs[0] = e.MarshalVT()
	e.Notifies = all
	encoding.Wait()
	return slices.Concat(parts...), errors.Join(errs...)
}
