// Package population generates the users of a load test: their organisations, watch lists and devices, and the events
// that they perform.
//
//	Config + seed --> Generate --> People --> Logins, Events --> a runner
//
// It uses no clock, I/O, goroutine or global randomness. The same configuration and seed give the same users and events
// on every machine. Times are offsets from the start of a phase.
//
// Events are yielded in time order, and simultaneous events in a fixed order.
package population
