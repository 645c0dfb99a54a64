package actors

import (
	"context"

	"rollcall/cluster"
	"rollcall/internal/clusterdata/clusterhistory"
	"rollcall/internal/replicated/apikey"
	"rollcall/internal/replicated/connectorstore"
	"rollcall/internal/replicated/cookiekeys"
	"rollcall/internal/replicated/revocation"
	"rollcall/presence"
)

// MaxRevocations is the largest number of revocations in a cluster, not counting lifted ones.
//
// Deprecated: docs/limits.md has the limit.
const MaxRevocations = revocation.Max

// SurveyProtocol is the first version of the protocol between nodes that supports surveys.
//
// Deprecated: Use [cluster.SurveyProtocol].
const SurveyProtocol = cluster.SurveyProtocol

// Revocations is this node's copy of all token revocations.
//
// Deprecated: It is not part of the actors. Use the admin API.
type Revocations = revocation.Revocations

// Evidence is the data from which a user's presence can be explained.
//
// Deprecated: It is not part of the actors. Use the admin API.
type Evidence = clusterhistory.Evidence

// Revocations returns this node's copy of the token revocations.
//
// Deprecated: It is not part of the actors. Use the admin API.
func (s *System) Revocations() *revocation.Revocations { return s.data.Revocations }

// Keys returns this node's copy of the API keys.
//
// Deprecated: It is not part of the actors. Use the admin API.
func (s *System) Keys() *apikey.Keys { return s.data.Keys }

// CookieKeys returns this node's copy of the keys that seal the page's cookies.
//
// Deprecated: It is not part of the actors. Use the admin API.
func (s *System) CookieKeys() *cookiekeys.Keys { return s.data.CookieKeys }

// Connectors returns this node's copy of the calendar links and of the reports of connectors.
//
// Deprecated: It is not part of the actors. Use the admin API.
func (s *System) Connectors() *connectorstore.Store { return s.data.Connectors }

// Erased returns the version of a user's latest erasure, or 0 if there was none.
//
// Deprecated: It is not part of the actors. Use the admin API.
func (s *System) Erased(ctx context.Context, u presence.UserID) (presence.Version, error) {
	return s.data.History.Erased(ctx, u)
}

// PurgeHistory removes from this node's history files what the users' erasure markers cover.
//
// Deprecated: It is not part of the actors. Use the admin API.
func (s *System) PurgeHistory(markers map[presence.UserID]presence.Element) error {
	return s.data.History.Purge(markers)
}

// Evidence collects a user's current sources, history and policies from the cluster. viewer may be zero.
// The caller must have checked that the requester may see this data.
//
// Deprecated: It is not part of the actors. Use the admin API.
func (s *System) Evidence(ctx context.Context, u, viewer presence.UserID) (*clusterhistory.Evidence, error) {
	return s.data.History.Evidence(ctx, u, viewer)
}
