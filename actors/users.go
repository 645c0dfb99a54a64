package actors

import (
	"context"
	"time"

	"rollcall/actors/endpoint"
	"rollcall/actors/user"
	"rollcall/actors/write"
	"rollcall/cluster/order"
	"rollcall/presence"
)

// This file is the API for requests to user and tenant actors. Errors are of type *messages.Error.

// ClusterTime returns the time by which writes are ordered. It is the time of the member whose clock is furthest ahead.
func (s *System) ClusterTime() time.Time { return s.writes.ClusterTime() }

// NewWrite stamps a write with the time of its request. It returns ErrStalled if the request waited
// while the process was paused, because the client may have sent newer requests to other nodes.
func (s *System) NewWrite(r order.Request) (order.Write, error) { return s.writes.New(r) }

// WithTraceParent returns a context whose publishes are part of the caller's trace.
func (s *System) WithTraceParent(ctx context.Context, parent string) context.Context {
	return s.env.Tracer.WithParent(ctx, parent)
}

// Publish changes a user's presence. It returns once the change is stored; watchers are updated asynchronously.
func (s *System) Publish(ctx context.Context, u presence.UserID, p write.Publish) (write.Snapshot, error) {
	w, err := s.NewWrite(order.FromContext(ctx))
	if err != nil {
		return write.Snapshot{}, err
	}
	return s.PublishStamped(ctx, w, u, p)
}

// PublishStamped is like Publish for a write that the caller has already stamped with NewWrite.
func (s *System) PublishStamped(ctx context.Context, w order.Write, u presence.UserID, p write.Publish) (write.Snapshot, error) {
	return s.users.Publish(ctx, w, u, p)
}

// Read returns the presence of u as viewer may see it. A blocked viewer gets Offline, and a viewer whose
// tenant is not trusted gets PresenceUnknown. Neither case is an error.
func (s *System) Read(ctx context.Context, viewer, u presence.UserID) (write.Snapshot, error) {
	return s.users.Read(ctx, viewer, u)
}

// ReadMany reads users concurrently and returns their snapshots in the same order. A user whose owner
// does not answer in time is PresenceUnknown. ReadMany returns an error only if no owner answers.
func (s *System) ReadMany(ctx context.Context, viewer presence.UserID, users []presence.UserID) ([]write.Snapshot, error) {
	return s.users.ReadMany(ctx, viewer, users, write.Extras{})
}

// ReadWith is like ReadMany, but also sets the selected parts of the snapshots.
func (s *System) ReadWith(ctx context.Context, viewer presence.UserID, users []presence.UserID, extras write.Extras) ([]write.Snapshot, error) {
	return s.users.ReadMany(ctx, viewer, users, extras)
}

// Hiding reports whether the viewer sees nobody else because of the tenant's mutual hiding.
func (s *System) Hiding(ctx context.Context, viewer presence.UserID) (bool, error) {
	return s.users.Hiding(ctx, viewer)
}

// Settings returns a record with the settings and plans of u. To change a setting or plan, call Publish with its key.
func (s *System) Settings(ctx context.Context, u presence.UserID) (*presence.Record, error) {
	return s.users.Settings(ctx, u)
}

// Blocks returns the users whom u has blocked. To change the list, publish with presence.BlockKey.
func (s *System) Blocks(ctx context.Context, u presence.UserID) ([]presence.UserID, error) {
	return s.users.Blocks(ctx, u)
}

// Favourites returns the favourites of u. To change the list, publish with presence.FavouriteKey.
func (s *System) Favourites(ctx context.Context, u presence.UserID) ([]presence.UserID, error) {
	return s.users.Favourites(ctx, u)
}

// Erase deletes a user's sources, blocks, settings, watch lists, subscriptions, history and rows of the replicated table.
// Markers remain, so that an older copy cannot bring the data back. After messages.ErrUnconfirmed the nodes finish by themselves.
func (s *System) Erase(ctx context.Context, u presence.UserID) (user.Erasure, error) {
	return s.users.Erase(ctx, u)
}

// Wake activates a user whose presence is due to change with time, so that the change is announced. It
// does nothing if another node owns the user.
func (s *System) Wake(u presence.UserID) error { return s.owner.Wake(u) }

// Awake reports whether a user is active on this node. If so, its actor checks for changes that are due.
func (s *System) Awake(u presence.UserID) bool { return s.owner.Awake(u) }

// SetPolicy stores a tenant's policy, puts it in force and returns it with its new version. Existing
// watches follow it shortly afterwards.
func (s *System) SetPolicy(ctx context.Context, p presence.Policy) (presence.Policy, error) {
	return s.tenants.SetPolicy(ctx, p)
}

// SetPolicyIf is like SetPolicy, but returns ErrPolicyVersion unless the stored policy has one of the versions.
func (s *System) SetPolicyIf(ctx context.Context, p presence.Policy, versions []presence.Version) (presence.Policy, error) {
	return s.tenants.SetPolicyIf(ctx, p, versions)
}

// Subscribe stores a subscription of u.
func (s *System) Subscribe(ctx context.Context, u presence.UserID, e presence.Element) (presence.Element, error) {
	return s.subscriptions.Subscribe(ctx, u, e)
}

// Renew changes a live subscription of u. It returns messages.ErrNotSubscribed if there is none.
func (s *System) Renew(ctx context.Context, u presence.UserID, r Renewal) (presence.Element, error) {
	return s.subscriptions.Renew(ctx, u, r)
}

// Subscriptions returns the live subscriptions of a user or application, without their targets. As a
// side effect, the owner of u passes each of them to its SubscriptionHost.
func (s *System) Subscriptions(ctx context.Context, u presence.UserID) ([]presence.Element, error) {
	return s.subscriptions.List(ctx, u)
}

// HostSubscriptions sets the host that calls the receivers of this node's subscriptions.
func (s *System) HostSubscriptions(h SubscriptionHost) { s.subscriptions.SetHost(h) }

// TakeOverSubscription stops the calls that other members make for a subscription, so that its receiver
// gets states in order. It returns the receiver's last known state of each target, or nil if no other
// member has called it. Members that are unreachable or do not answer in time are skipped.
func (s *System) TakeOverSubscription(ctx context.Context, k endpoint.EndpointKey) []presence.Known {
	return s.subscriptions.TakeOver(ctx, k)
}
