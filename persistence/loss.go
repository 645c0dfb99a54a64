package persistence

import (
	"bytes"

	"rollcall/presence"
)

// OnLoss names who is told of a shard in which something was quarantined that could
// not be read: other nodes may have it. It is called once, before anything is
// stored; f may be called by any goroutine and must not block.
func (s *Store) OnLoss(f func(shard uint16)) { s.onLoss.Store(&f) }

// reportLoss says what a batch has quarantined.
func (s *Store) reportLoss(lost []*unreadable) {
	for _, bad := range lost {
		s.metrics.aside.Inc()
		s.cfg.Log.Error("a stored value could not be read and was put aside", "of", ownerName(bad.key), "error", bad.why)
		if f := s.onLoss.Load(); f != nil && ofUser(bad.key) {
			(*f)(shardOf(bad.key))
		}
	}
}

// ofUser tells whether a key is a right one of a user.
func ofUser(key []byte) bool {
	switch kind(key[0]) {
	case kindPresence, kindWatch, kindBlock:
		return checkKey(key) == nil
	}
	return false
}

// ownerName says in words whose a key is.
func ownerName(key []byte) string {
	switch k := kind(key[0]); {
	case ofUser(key) && k == kindPresence:
		return ownerID(ownerIn(key)).String()
	case ofUser(key) && k == kindWatch:
		return "a list of " + ownerID(ownerIn(key)).String()
	case ofUser(key):
		return "a block of " + ownerID(ownerIn(key)).String()
	case bytes.HasPrefix(key, []byte(revocationPrefix)):
		return "a revocation of tokens"
	case k == kindPolicy && len(key) == 1+tenantSize:
		return "the policy of tenant " + presence.TenantID(key[1:]).String()
	case k == kindFeed && len(key) == feedKeySize:
		return "the change feed of tenant " + presence.TenantID(key[1:1+tenantSize]).String()
	case k == kindFeedIndex || k == kindFeedLate || k == kindMeta:
		return "the change feed"
	}
	return "nobody"
}
