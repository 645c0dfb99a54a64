package actors

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/persistence/history"
	"rollcall/presence"
)

// holderTime is how long an explanation waits for a node that is not suspected yet.
const holderTime = 3 * time.Second

// Evidence is all that the cluster knows about why a user is shown as they are.
type Evidence struct {
	Now      *messages.Sources
	History  []*messages.Sources                     // the oldest first; the first may be older than the retention
	Policies map[presence.TenantID][]presence.Policy // of the user's and the viewer's tenant; the last is in force
	Silent   []string                                // ids of the user's nodes that have not answered
	Older    []string                                // ids of those of a release without a history
}

// Evidence asks the user's actor, or without it the stored copies, and merges the history of all
// copies that answer. viewer may be zero. The caller has checked who may know this.
func (s *System) Evidence(ctx context.Context, u, viewer presence.UserID) (*Evidence, error) {
	e := &Evidence{Policies: map[presence.TenantID][]presence.Policy{}}
	var err error
	for _, t := range slices.Compact([]presence.TenantID{u.Tenant, cmp.Or(viewer.Tenant, u.Tenant)}) {
		if e.Policies[t], err = s.recentPolicies(t); err != nil {
			return nil, err
		}
	}
	if e.Now, err = s.readSources(ctx, u, viewer); err != nil {
		return nil, err
	}
	for _, m := range s.Table().ReplicaSet(u.Shard()) {
		if !s.keepsHistory(m) {
			e.Older = append(e.Older, m.ID)
		}
	}
	var erased presence.Version
	for _, element := range e.Now.Elements {
		if element.Key == string(presence.ErasedKey) {
			erased = presence.Version(element.Version)
		}
	}
	var records []history.Record
	records, e.Silent = s.readHistory(u)
	for _, r := range records {
		if m := new(messages.Sources); r.ID() > erased && m.UnmarshalVT(r.Payload()) == nil {
			e.History = append(e.History, m)
		}
	}
	return e, nil
}

func (s *System) readSources(ctx context.Context, u, viewer presence.UserID) (*messages.Sources, error) {
	q := &messages.ReadSources{User: messages.FromUser(u), Block: string(presence.BlockKey(viewer))}
	holders := s.Table().ReplicaSet(u.Shard())
	var err error = messages.ErrOldMember.With("the user's nodes are of a release that cannot explain: upgrade them first")
	if len(holders) == 0 || s.keepsHistory(holders[0]) {
		ctx, cancel := context.WithTimeout(ctx, holderTime)
		defer cancel()
		var m *messages.Sources
		if m, err = ask[*messages.Sources](ctx, s, cluster.User(u), q); err == nil {
			return m, nil
		}
	}
	copies, _ := askHolders[*messages.Sources](s, holders, q)
	if len(copies) == 0 {
		return nil, err
	}
	return slices.MaxFunc(copies, func(a, b *messages.Sources) int { return cmp.Compare(a.Version, b.Version) }), nil
}

func (s *System) readHistory(u presence.UserID) (records []history.Record, silent []string) {
	pages, silent := askHolders[*messages.HistoryPage](s, s.Table().ReplicaSet(u.Shard()), &messages.ReadHistory{User: messages.FromUser(u)})
	copies := make([][]byte, len(pages))
	for i, p := range pages {
		copies[i] = p.Records
	}
	return s.retention().Trim(history.Union(copies...)), silent
}

// recentPolicies are those of a tenant that were in force within its retention.
func (s *System) recentPolicies(t presence.TenantID) (list []presence.Policy, err error) {
	current, err := s.KnownPolicy(t)
	if err != nil || current.Version.Millis() <= s.now().Add(-current.History).UnixMilli() {
		return []presence.Policy{current}, err
	}
	records, _ := s.readHistory(history.PolicyUser(t))
	for _, r := range records {
		var m messages.Policy
		if r.ID() >= current.Version || m.UnmarshalVT(r.Payload()) != nil {
			continue
		}
		if p, err := messages.ToPolicy(&m); err == nil {
			list = append(list, p)
		}
	}
	return append(list, current), nil
}

// askHolders asks those of the members that keep a history, side by side. It does not wait for
// one that is suspected.
func askHolders[A any](s *System, members []topology.Member, q proto.Message) (answers []A, silent []string) {
	members = slices.DeleteFunc(slices.Clone(members), func(m topology.Member) bool {
		return m.Roles&topology.Presence == 0 || !s.keepsHistory(m)
	})
	got := make([]any, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		if !s.node.Suspected(m.ID) {
			wg.Add(1)
			s.node.AskNode(m.ID, q, holderTime, func(a any, _ error) {
				got[i] = a
				wg.Done()
			})
		}
	}
	wg.Wait()
	for i, m := range members {
		if a, ok := got[i].(A); ok {
			answers = append(answers, a)
		} else {
			silent = append(silent, m.ID)
		}
	}
	return answers, silent
}
