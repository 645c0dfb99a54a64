package target

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"rollcall/persistence"
	"rollcall/presence"
)

// Stored is what the nodes' stores hold before the nodes start for the first time.
type Stored struct {
	Policies []presence.Policy
	Users    []presence.UserID // people who have been there before
}

// FreePolicy is a tenant's policy under which people may publish as often as they
// like. Administrators cannot set it: a policy of theirs can only lower the quotas.
func FreePolicy(tenant presence.TenantID, p Policy) presence.Policy {
	free := presence.DefaultPolicy(tenant)
	free.Version, free.ChangeInterval, free.Grace = 1, p.ChangeInterval, p.Grace
	free.Quotas.DevicePublish = presence.Rate{PerMinute: 1e9, Burst: 1e6}
	free.Quotas.UserPublish = free.Quotas.DevicePublish
	free.Quotas.TenantPublishPerUser = 1e6
	free.Quotas.CoalesceAt = free.Quotas.Watchers
	return free
}

// write makes a node's data directory. Nodes of a cluster get the same, and none of
// it in a change feed, of which each would have its own.
func (s *Stored) write(dir string, at time.Time, feed bool) error {
	store, err := persistence.Open(persistence.Config{Dir: dir, NoSync: true, Ballast: -1, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return fmt.Errorf("people to be stored beforehand: %w", err)
	}
	var failed atomic.Pointer[error]
	var waiting sync.WaitGroup
	slots := make(chan struct{}, maxCommits)
	done := func(err error) {
		if err != nil {
			failed.CompareAndSwap(nil, &err)
		}
		<-slots
		waiting.Done()
	}
	begin := func() {
		slots <- struct{}{}
		waiting.Add(1)
	}
	for _, p := range s.Policies {
		begin()
		store.CommitPolicy(p, done)
	}
	for i, u := range s.Users {
		begin()
		c := pastUser(u, at, i%10 == 0)
		if feed {
			c.Feed = &persistence.FeedEntry{At: at}
		}
		store.Commit(c, done)
	}
	waiting.Wait()
	err = store.Close()
	if first := failed.Load(); first != nil {
		err = *first
	}
	if err != nil {
		return fmt.Errorf("people to be stored beforehand: %w", err)
	}
	return nil
}

// maxCommits is how many commits are in flight.
const maxCommits = 4096

// pastUser is somebody who was there two days ago and has chosen to be shown as busy:
// for another day, or for good.
func pastUser(u presence.UserID, now time.Time, ends bool) persistence.Commit {
	version := presence.Version(uint64(now.Add(-48*time.Hour).UnixMilli()) << 16)
	e := presence.Element{
		Key: presence.PreferredKey, Stamp: presence.Stamp{Version: version, Node: 1},
		Value: presence.Preferred{Availability: presence.Busy, Activity: presence.ActBusy},
	}
	c := persistence.Commit{
		User: u, Version: version,
		State: presence.State{Availability: presence.Offline, Activity: presence.ActOffline},
	}
	if ends {
		c.Wake = now.Add(24 * time.Hour)
		e.Expires = c.Wake.UnixMilli()
	}
	c.Elements = []presence.Element{e}
	return c
}
