package room

import (
	"runtime"
	"sync"
)

// minShare is the smallest number of rooms that is worth a goroutine.
const minShare = 32

// inShares divides rooms among the CPUs, calls work for each share, and returns the results. work must not change anything
// that belongs to another room.
func inShares[R any](s *Service, rooms []*room, work func([]*room) R) []R {
	results := make([]R, min(max(len(rooms)/minShare, 1), runtime.GOMAXPROCS(0)))
	if len(results) == 1 {
		results[0] = work(rooms)
		return results
	}
	var working sync.WaitGroup
	for i := range results {
		working.Go(func() {
			defer s.env.Panics.All("a share of the rooms")
			results[i] = work(rooms[i*len(rooms)/len(results) : (i+1)*len(rooms)/len(results)])
		})
	}
	working.Wait()
	return results
}
