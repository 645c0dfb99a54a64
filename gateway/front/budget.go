package front

import (
	"fmt"
	"hash/maphash"
	"strings"
	"sync"
	"time"

	"rollcall/gateway/auth"
	"rollcall/internal/limit"
	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// Limits on the number of users in one request.
const (
	MaxWatchCall = 200 // users in one watch call
	MaxRead      = 650 // users in one read; the bound of Microsoft Graph's getPresencesByUserId
)

// callerKey identifies the owner of a budget: a user, or an application in a tenant.
type callerKey = presence.UserID

// caller holds the rate limit state of one user or application.
type caller struct {
	queries   limit.Bucket
	requests  limit.Bucket // only for an application
	reads     limit.Bucket // only for an application; a token is a user
	directory limit.Bucket
	evictions limit.Bucket
	hour, day limit.Window
}

// tenantBudget limits the combined publish rate of a tenant's users.
type tenantBudget struct {
	users   limit.Window // users who published in the last hour
	publish limit.Bucket
}

// applicationFactor is how much faster than a user an application may make requests, since it serves many users.
const applicationFactor = 10

// TakeQuery counts one request against the caller's rate limit, and returns ErrRate if the limit is exceeded.
func (f *Front) TakeQuery(id *auth.Identity) error {
	if !id.Application {
		return f.TakeCostly(id)
	}
	rate := f.Limits.Queries
	rate.Count, rate.Burst = rate.Count*applicationFactor, rate.Burst*applicationFactor
	return f.take(id, rate, func(c *caller) *limit.Bucket { return &c.requests })
}

// readBurst is the number of seconds whose reads an application may make at once. At the default rate those are the 1,500 full
// requests that Graph allows.
const readBurst = 15

// TakeRead is like TakeQuery for a read of presence. An application pays for each user, so that it may ask about one at a time.
func (f *Front) TakeRead(id *auth.Identity, users int) (err error) {
	if !id.Application {
		return f.TakeCostly(id)
	}
	now, rate := f.Now(), limit.Rate{Count: f.Limits.AppReads, Per: time.Second, Burst: f.Limits.AppReads * readBurst}
	f.callers.with(Viewer(id), now, func(c *caller) {
		if ok, wait := c.reads.TakeN(now, rate, max(users, 1)); !ok {
			err = ErrRate.With(fmt.Sprintf("this application reads more than %d users a second (--max-app-reads)", rate.Count)).After(wait)
		}
	})
	return err
}

// TakeCostly is like TakeQuery for a request that scans or is logged, which an application may make no faster than a user.
func (f *Front) TakeCostly(id *auth.Identity) error {
	return f.take(id, f.Limits.Queries, func(c *caller) *limit.Bucket { return &c.queries })
}

func (f *Front) take(id *auth.Identity, rate limit.Rate, bucket func(*caller) *limit.Bucket) (err error) {
	now := f.Now()
	f.callers.with(Viewer(id), now, func(c *caller) {
		if ok, wait := bucket(c).Take(now, rate); !ok {
			err = ErrRate.After(wait)
		}
	})
	return err
}

// Targets parses a list of users like ParseTargets, and counts them against the caller's quota like TakeTargets.
func (f *Front) Targets(id *auth.Identity, names []string, most int, more *messages.Error) ([]presence.UserID, error) {
	list, err := f.TargetList(id, names, most, more)
	return list.Users, err
}

// UserList is a list of users in a request. Its slices have one element for each entry.
type UserList struct {
	Texts []string // as the client wrote them
	Users []presence.UserID
	Names []string // the name or address in the text; empty for an id
}

// TargetList is like Targets, but also returns how the users were written.
func (f *Front) TargetList(id *auth.Identity, texts []string, most int, more *messages.Error) (UserList, error) {
	list, err := parseList(id, texts, most, more)
	if err != nil {
		return UserList{}, err
	}
	refused, err := f.takeTargets(id, list.Users)
	if err != nil {
		err = AboutUsers(err, list.Texts, refused)
	}
	return list, err
}

// NamesByUser is like UserNames for a list that is parsed already.
func (l *UserList) NamesByUser(id *auth.Identity) map[presence.UserID]string {
	if !id.MayName() {
		return nil
	}
	names := make(map[presence.UserID]string)
	if id.UserName != "" {
		names[id.User] = id.UserName
	}
	for i, name := range l.Names {
		if name != "" {
			names[l.Users[i]] = name
		}
	}
	return names
}

// ParseTargets parses a list of users. The last two arguments are the maximum length of the list and the error to
// return if it is longer.
func ParseTargets(id *auth.Identity, names []string, most int, more *messages.Error) ([]presence.UserID, error) {
	list, err := parseList(id, names, most, more)
	return list.Users, err
}

func parseList(id *auth.Identity, names []string, most int, more *messages.Error) (UserList, error) {
	names = parse.List(names...)
	if len(names) > most {
		return UserList{}, more.With(fmt.Sprintf("%d users in one request, at most %d", len(names), most))
	}
	list := UserList{Texts: names, Users: make([]presence.UserID, len(names)), Names: make([]string, len(names))}
	var invalid []int
	for i, text := range names {
		u, name, err := id.ParseUser(text)
		if err != nil {
			invalid = append(invalid, i)
		}
		list.Users[i], list.Names[i] = u, name
	}
	if len(invalid) > 0 {
		text := fmt.Sprintf("%.64q is not a valid user id: want 8:orgid:<guid>, or <tenant>/8:orgid:<guid>", names[invalid[0]])
		if strings.Contains(names[invalid[0]], "@") {
			text += ", or a mail address that one person in the directory has"
		}
		return UserList{}, AboutUsers(messages.ErrBadID.With(text), names, invalid)
	}
	return list, nil
}

// TakeTargets counts users against the caller's quota of distinct users, and returns ErrEnumeration if the quota is
// exceeded. An application has access to its whole tenant, so only users of other tenants count for it. Colleagues in
// the directory do not count either, since the caller can list them.
func (f *Front) TakeTargets(id *auth.Identity, users []presence.UserID) error {
	_, err := f.takeTargets(id, users)
	return err
}

// takeTargets is like TakeTargets, but also returns the indexes of the refused users.
func (f *Front) takeTargets(id *auth.Identity, users []presence.UserID) (refused []int, err error) {
	now := f.Now()
	policy := f.Actors.Policy(id.Tenant)
	hour := limit.Quota{Max: policy.Quotas.TargetsHour, Per: time.Hour}
	day := limit.Quota{Max: policy.Quotas.TargetsDay, Per: 24 * time.Hour}
	retryAfter, colleagues := time.Second, f.Directory.Of(id.Tenant)
	f.callers.with(Viewer(id), now, func(c *caller) {
		for i, u := range users {
			if u == id.User || id.Application && u.Tenant == id.Tenant || colleagues.Active(u) {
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

// takePublish counts a publish against the tenant's budget. The budget per minute is proportional to the number of
// users who published in the last hour. At least Limits.TenantUsers users are assumed, so that one user's burst in a
// small tenant is not refused here.
func (f *Front) takePublish(u presence.UserID, now time.Time) error {
	policy := f.Actors.Policy(u.Tenant)
	err := error(nil)
	f.tenants.with(u.Tenant, now, func(b *tenantBudget) {
		active := limit.Quota{Max: limit.MaxQuota, Per: time.Hour}
		b.users.Add(maphash.Comparable(f.seed, u), now, active) // if the window is full, the count stays at its maximum
		n := max(b.users.Len(now, active), f.Limits.TenantUsers) * policy.Quotas.TenantPublishPerUser
		if ok, wait := b.publish.Take(now, limit.Rate{Count: n, Per: time.Minute, Burst: n}); !ok {
			err = messages.ErrPublishRate.With("the tenant has exceeded its publish rate").After(wait)
		}
	})
	return err
}

const (
	tableShards = 64
	shardMax    = 2048 // entries per shard; 131,072 in total
	sweepEvery  = time.Minute
	keepUnused  = 25 * time.Hour // longer than the longest quota window, which is a day
)

// budgetTable is a bounded concurrent map that holds the budgets of recent callers. It drops entries that were not used for
// keepUnused. A full shard evicts the least recently used entry of a small sample.
type budgetTable[K comparable, V any] struct {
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

func (t *budgetTable[K, V]) init() {
	t.seed = maphash.MakeSeed()
	for i := range t.shards {
		t.shards[i].m = make(map[K]*entry[V])
	}
}

// with calls f with the value for k, which it creates if necessary. It holds the shard's lock during the call, so f
// must not block.
func (t *budgetTable[K, V]) with(k K, now time.Time, f func(*V)) {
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

// room makes room for one entry. It drops expired entries, and evicts one more if the shard is still full.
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
	left := 16 // map iteration order is random, so the first 16 entries are a random sample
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
