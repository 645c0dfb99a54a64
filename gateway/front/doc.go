// Package front holds the steps that all client protocols share before they call an actor: authenticating the caller,
// decoding the body, converting a published source, applying rate limits and quotas, and formatting errors.
//
//	request ─▶ Wrap: request id, panics, access log
//	             └▶ protocol: Authenticate ─▶ Decode ─▶ Publication / Targets ─▶ actors
//	                                └──────────┴─ any error ─▶ WriteError
//
// It owns the callers' budgets and the connection counts, which are in memory and bounded. It stores nothing on disk
// and never logs tokens, presence or request bodies.
//
// The caller's tenant comes only from the token. Every error has the same code and HTTP status in all protocols.
package front
