package actors

import (
	"slices"

	"rollcall/shard"
)

// The loss of a node concerns a third of all watches at once. These sets work on the numbers of
// watched users alone, since reading a watchedUser for each watch would stall the gateway.

// numberSet is a set of numbers of watched users.
type numberSet []uint64

func (s *numberSet) add(number uint32) {
	if missing := int(number/64) + 1 - len(*s); missing > 0 {
		*s = append(*s, make([]uint64, missing)...)
	}
	(*s)[number/64] |= 1 << (number % 64)
}

func (s numberSet) has(number uint32) bool {
	return int(number/64) < len(s) && s[number/64]&(1<<(number%64)) != 0
}

// inShards returns the watched users of some shards who can have a presence.
func (p *watchedUsers) inShards(shards *shard.Set) (set numberSet) {
	for i := range p.shards {
		part := &p.shards[i]
		part.mu.Lock()
		for _, u := range part.all {
			if u != nil && shards.Has(u.shard()) && u.id.Tracked() {
				set.add(u.number)
			}
		}
		part.mu.Unlock()
	}
	return set
}

// lostWatches finds the endpoints that have lost their registration with a user.
type lostWatches struct {
	buckets *[lostBuckets][]lostWatch // by the user's number; nil: there is none
}

const lostBuckets = 1024

type lostWatch struct{ user, endpoint uint32 }

func (l *lostWatches) add(user, endpoint uint32) {
	if l.buckets == nil {
		l.buckets = new([lostBuckets][]lostWatch)
	}
	b := &l.buckets[user%lostBuckets]
	*b = append(*b, lostWatch{user, endpoint})
}

// take removes the watches of a user and appends their endpoints to a list.
func (l *lostWatches) take(endpoints []uint32, user uint32) []uint32 {
	if l.buckets == nil {
		return endpoints
	}
	b := &l.buckets[user%lostBuckets]
	*b = slices.DeleteFunc(*b, func(w lostWatch) bool {
		if w.user == user {
			endpoints = append(endpoints, w.endpoint)
		}
		return w.user == user
	})
	return endpoints
}
