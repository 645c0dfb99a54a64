// Package usage finds the busiest users, tenants, applications and addresses of the last minutes.
//
//	connection, request ─▶ Meter ─▶ Ledger: a summary for each minute ─▶ Top ─▶ Merge, of all nodes
//
// It owns the counts, whose memory does not grow with the number of callers. It never takes a lock
// for a delivery: a connection counts in its own Meter, which is collected every few seconds. Counts are
// lower bounds with a known error, and are lost at a restart.
package usage
