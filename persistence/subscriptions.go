package persistence

import (
	"bytes"
	"context"

	"github.com/dgraph-io/badger/v4"

	"rollcall/presence"
	"rollcall/shard"
)

// subscriptionPart begins the last part of the keys under which subscriptions lie.
var subscriptionPart = func() string {
	_, part := presence.SubscriptionKey("").Split()
	return part
}()

// Subscriptions reads the lists of u whose changes are told by calls, expired or
// cleared as they may be. done is as with Load.
func (s *Store) Subscriptions(u presence.UserID, done func([]presence.Element, error)) {
	var all []presence.Element
	s.reader.add(read{
		look: func(txn *badger.Txn) error {
			return s.scan(txn, userKey(kindWatch, u, subscriptionPart), func(_, payload []byte) error {
				e, err := element(payload)
				if err == nil {
					all = append(all, e)
				}
				return err
			})
		},
		answer: s.orQuarantined(func(err error) {
			if err != nil {
				all = nil
			}
			done(all, err)
		}),
	})
}

// Subscribers shows each user who has, or had of late, a list whose changes are told
// by calls. It reads keys only, in the caller's goroutine, and ends with each's first
// error or the context's.
func (s *Store) Subscribers(ctx context.Context, each func(presence.UserID) error) error {
	return s.SubscribersIn(ctx, allShards(), each)
}

// SubscribersIn is Subscribers for some shards. It does not read the others.
func (s *Store) SubscribersIn(ctx context.Context, shards *shard.Set, each func(presence.UserID) error) error {
	var last []byte
	return s.eachKey(ctx, kindWatch, shards, func(item *badger.Item) error {
		key := item.Key()
		owner := ownerIn(key)
		part := key[min(userKeyHead-tenantSize+len(owner)+1, len(key)):]
		if !bytes.HasPrefix(part, []byte(subscriptionPart)) || bytes.Equal(owner, last) {
			return nil
		}
		last = bytes.Clone(owner)
		return each(ownerID(last))
	})
}
