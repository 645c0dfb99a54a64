// Package explain puts into words why a user is shown as they are, now or at a past moment.
//
// It owns the answer of GET /v1/explain, and how the question's moment and suppositions are
// written. It decides no rule: states come from presence.Explain, views from
// presence.DecideAccess. It never does I/O, reads no clock, changes nothing, and does not check
// who may ask.
package explain
