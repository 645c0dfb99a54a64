// Package auth turns a bearer token into an Identity: who calls, for which
// tenant, with which scopes. docs/protocol.md has the rules that a token must meet.
//
// It owns the trust in token issuers: their public keys, those rules and a
// bounded memory of tokens already checked. It never issues a token (package
// devissuer does, for development), never decides what an identity may do, and
// never puts a token into an error text; a log names a token by the first 8 hex
// digits of its SHA-256. Keys come from the issuer's discovery document alone;
// jku, x5u, jwk and x5c headers are not believed.
//
// Permissions exist in the kinds of token Microsoft Graph defines them for: a user's
// gives Presence.Read, Presence.Read.All and Presence.ReadWrite; the wide ones
// (Presence.ReadWrite.All and those of administration) are for applications
// only. A name that is unknown, or of the other kind, gives nothing.
//
//	raw -- size --> cache by SHA-256 -- miss --> format, issuer of iss
//	                   |                            |
//	                   | hit                  signature (go-jose,
//	                   v                      keys fetched <= 1 per 5 s)
//	                Identity <-- remember <-- audience, times, tenant, caller
//
// A remembered token is honoured until it expires, one hour at most; keys are
// fetched anew within an hour by [Verifier.Refresh]. So a key that an issuer withdraws stops working
// within two hours. A token that fits a key at hand never waits for its issuer. While an issuer cannot be reached its last keys go on
// working, with [Config.KeyFile] also after a restart, and a token that would need
// newer ones gets [ErrUnavailable], which is no verdict about the token.
//
// [Verifier.Refresh] runs in its caller's goroutine. A fetch that a token causes runs
// in one of its own that ends after 10 seconds at the latest.
package auth
