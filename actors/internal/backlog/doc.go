// Package backlog starts deferrable work, such as logins and repairs, only as fast as a cluster
// finishes the work that it has accepted. People who are connected keep their latency, and
// newcomers wait.
//
// A Gate admits a batch, measures how long new work now waits in the queues, and sizes its window
// by that delay. The next batch is the part of the window that unfinished work leaves free. There
// is no fixed rate, so a gate fits any machine and any cost of a login.
//
// Gates that share a cluster are ranked by their targets. The gate with the highest target fills
// the queues up to it, and the others fall to their minimum rates.
package backlog
