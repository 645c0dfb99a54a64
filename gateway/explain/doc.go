// Package explain describes in sentences why a user has their presence, now or at a past time.
//
// It owns the response of GET /v1/explain and the syntax of the question's time and hypothetical changes. It implements
// no presence rule: states come from presence.Explain, and views from presence.DecideAccess. It does no I/O, reads no
// clock, changes no data and does not check who may ask.
package explain
