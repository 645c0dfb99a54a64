package front

import (
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	"rollcall/gateway/auth"
	"rollcall/internal/parse"
	"rollcall/limit"
	"rollcall/messages"
	"rollcall/presence"
)

// Bounds of one request.
const (
	MaxWatchCall = 200 // users in one watch call
	MaxRead      = 650 // users in one read; the bound of Microsoft Graph's getPresencesByUserId
)

// callerKey is whose budget: a user, or an application in a tenant.
type callerKey = presence.UserID

// caller is what one caller has asked for lately.
type caller struct {
	queries   limit.Bucket
	evictions limit.Bucket
	hour, day limit.Window
}

// tenantBudget bounds what a tenant's users publish together.
type tenantBudget struct {
	users   limit.Window // users who published in the last hour
	publish limit.Bucket
}

// TakeQuery counts one read of the caller; ErrRate when there are too many.
func (f *Front) TakeQuery(id *auth.Identity) error {
	now := f.Now()
	err := error(nil)
	f.callers.with(Viewer(id), now, func(c *caller) {
		if ok, wait := c.queries.Take(now, f.Limits.Queries); !ok {
			err = ErrRate.After(wait)
		}
	})
	return err
}

// Targets reads the users that a caller names, as ParseTargets does, and counts
// them against the number of different users that one caller may ask for.
func (f *Front) Targets(id *auth.Identity, names []string, most int, more *messages.Error) ([]presence.UserID, error) {
	users, err := ParseTargets(id, names, most, more)
	if err != nil {
		return nil, err
	}
	refused, err := f.takeTargets(id, users)
	if err != nil {
		err = AboutUsers(err, parse.List(names...), refused)
	}
	return users, err
}

// ParseTargets reads the users that a caller names; more is the refusal of a
// list longer than most.
func ParseTargets(id *auth.Identity, names []string, most int, more *messages.Error) ([]presence.UserID, error) {
	names = parse.List(names...)
	if len(names) > most {
		return nil, more.With(fmt.Sprintf("%d users in one request, at most %d", len(names), most))
	}
	users := make([]presence.UserID, len(names))
	var invalid []int
	for i, name := range names {
		u, err := ParseUser(id, name)
		if err != nil {
			invalid = append(invalid, i)
		}
		users[i] = u
	}
	if len(invalid) > 0 {
		text := fmt.Sprintf("%.64q is not a valid user id: want 8:orgid:<guid>, or <tenant>/8:orgid:<guid>", names[invalid[0]])
		return nil, AboutUsers(messages.ErrBadID.With(text), names, invalid)
	}
	return users, nil
}

// TakeTargets counts the users that a caller asks for; ErrEnumeration when
// there are too many different ones. An application was given its whole tenant,
// so that only users of other tenants count for it.
func (f *Front) TakeTargets(id *auth.Identity, users []presence.UserID) error {
	_, err := f.takeTargets(id, users)
	return err
}

// takeTargets is TakeTargets that also returns the indexes of the refused users.
func (f *Front) takeTargets(id *auth.Identity, users []presence.UserID) (refused []int, err error) {
	now := f.Now()
	policy := f.Actors.Policy(id.Tenant)
	hour := limit.Quota{Max: policy.Quotas.TargetsHour, Per: time.Hour}
	day := limit.Quota{Max: policy.Quotas.TargetsDay, Per: 24 * time.Hour}
	retryAfter := time.Second
	f.callers.with(Viewer(id), now, func(c *caller) {
		for i, u := range users {
			if u == id.User || id.Application && u.Tenant == id.Tenant {
				continue
			}
			h := maphash.Comparable(f.seed, u)
			ok, wait := c.hour.Add(h, now, hour)
			if ok {
				ok, wait = c.day.Add(h, now, day)
			}
			if !ok {
				refused, retryAfter = append(refused, i), max(retryAfter, wait)
			}
		}
	})
	if len(refused) == 0 {
		return nil, nil
	}
	f.metrics.enumeration.Inc()
	f.Log.Warn("audit: a caller asks for too many different users", "tenant", id.Tenant.String(), "caller", Viewer(id).MRI)
	return refused, messages.ErrEnumeration.After(retryAfter)
}

// takePublish counts a publish against the tenant's budget: so many a minute
// for each user that published in the last hour. A small tenant counts as one
// of Limits.TenantUsers users, so that one user's burst is not refused here.
func (f *Front) takePublish(u presence.UserID, now time.Time) error {
	policy := f.Actors.Policy(u.Tenant)
	err := error(nil)
	f.tenants.with(u.Tenant, now, func(b *tenantBudget) {
		active := limit.Quota{Max: limit.MaxQuota, Per: time.Hour}
		b.users.Add(maphash.Comparable(f.seed, u), now, active) // a full window counts as the most
		n := max(b.users.Len(now, active), f.Limits.TenantUsers) * policy.Quotas.TenantPublishPerUser
		if ok, wait := b.publish.Take(now, limit.Rate{Count: n, Per: time.Minute, Burst: n}); !ok {
			err = messages.ErrPublishRate.With("the tenant publishes more than its share").After(wait)
		}
	})
	return err
}

const (
	tableShards = 64
	shardMax    = 2048 // entries; together 131,072
	sweepEvery  = time.Minute
	keepUnused  = 25 * time.Hour // longer than the longest budget looks back
)

// table keeps a budget for each caller that was seen lately. It is bounded:
// entries long unused go, and in a full shard the longest unused of a few.
type table[K comparable, V any] struct {
	seed   maphash.Seed
	shards [tableShards]shard[K, V]
}

type shard[K comparable, V any] struct {
	mu    sync.Mutex
	m     map[K]*entry[V]
	swept time.Time
}

type entry[V any] struct {
	used  time.Time
	value V
}

func (t *table[K, V]) init() {
	t.seed = maphash.MakeSeed()
	for i := range t.shards {
		t.shards[i].m = make(map[K]*entry[V])
	}
}

// with calls f with the value of k, which is new if there was none. No other
// call with k runs meanwhile; f must not block.
func (t *table[K, V]) with(k K, now time.Time, f func(*V)) {
	s := &t.shards[maphash.Comparable(t.seed, k)%tableShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.m[k]
	if e == nil {
		s.room(now)
		e = new(entry[V])
		s.m[k] = e
	}
	e.used = now
	f(&e.value)
}

// room drops what is long unused, and one entry more if that is not enough.
func (s *shard[K, V]) room(now time.Time) {
	if now.Sub(s.swept) >= sweepEvery {
		s.swept = now
		for k, e := range s.m {
			if now.Sub(e.used) > keepUnused {
				delete(s.m, k)
			}
		}
	}
	if len(s.m) < shardMax {
		return
	}
	var oldest K
	var at time.Time
	left := 16 // a map is walked in random order, so a few stand for all
	for k, e := range s.m {
		if at.IsZero() || e.used.Before(at) {
			oldest, at = k, e.used
		}
		if left--; left == 0 {
			break
		}
	}
	delete(s.m, oldest)
}
