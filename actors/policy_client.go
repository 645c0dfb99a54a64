package actors

import (
	"context"
	"slices"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
)

// ErrPolicyVersion is returned by SetPolicyIf when the stored policy has another version.
var ErrPolicyVersion = &messages.Error{Code: "version_conflict", Text: "the stored version is another one: read it and try again"}

// SetPolicy stores a tenant's policy and puts it in force: running watches
// follow within moments. It returns the policy with its version.
func (s *System) SetPolicy(ctx context.Context, p presence.Policy) (presence.Policy, error) {
	return s.setPolicy(ctx, p, nil)
}

// SetPolicyIf is SetPolicy on the condition that the stored policy has one of the versions. The
// policy's owner checks the condition.
func (s *System) SetPolicyIf(ctx context.Context, p presence.Policy, versions []presence.Version) (presence.Policy, error) {
	if len(versions) == 0 {
		return p, ErrPolicyVersion
	}
	if s.besideProtocolBefore(cluster.StampedWrites) { // such an owner ignores the condition, so it is checked here too
		s.policyCondition.Lock()
		defer s.policyCondition.Unlock()
		known, err := s.KnownPolicy(p.Tenant)
		if err != nil {
			return p, err
		}
		if !slices.Contains(versions, known.Version) {
			return p, ErrPolicyVersion
		}
	}
	ifMatch := make([]uint64, len(versions))
	for i, v := range versions {
		ifMatch[i] = uint64(v)
	}
	return s.setPolicy(ctx, p, ifMatch)
}

func (s *System) setPolicy(ctx context.Context, p presence.Policy, ifMatch []uint64) (presence.Policy, error) {
	wire, err := messages.FromPolicy(p)
	if err != nil {
		return p, err
	}
	a, err := write[*messages.PolicySet](ctx, s, cluster.Tenant(p.Tenant), func(at *messages.WriteStamp) any {
		return &messages.SetPolicy{Policy: wire, IfMatch: ifMatch, Write: at}
	})
	if err != nil {
		return p, err
	}
	return messages.ToPolicy(a.Policy)
}
