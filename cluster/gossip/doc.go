// Package gossip finds out which nodes of the cluster are alive. It owns the gossip port (hashicorp/memberlist over UDP
// and TCP), the key file, and the search for the seeds. It decides nothing about shards and carries no user data, so
// the holder of a gossip key can only make members appear and disappear.
//
//	UDP, TCP -> transport -> memberlist -> admit -> roster -> Changed (one goroutine)
//	            bounds  key, label    meta     by id     every 100 ms at most
//
// Config.Changed receives the complete list of live members whenever it changes. If there are seeds, the first call
// waits until this node has met another member, so that a joining node never mistakes itself for the whole cluster. A
// leaving member stays in the list, marked as leaving, until it has left. A member that is declared dead stays for a
// while if it flaps, or if Config.Answers contradicts the report.
//
// memberlist gossips only as often as it probes. A node that has news spreads it faster, by pings that carry it. It
// also contacts a member that it suspects as soon as that answers, so that a short break makes nobody count as dead.
//
// A restarted node has the same id and a higher incarnation, and the list names the highest live one. A process that
// sees a higher incarnation of itself reports that in its log and in Ready. A member that was cut off or wrongly
// declared dead returns with the same incarnation. To find it, the others ping it and the missing seeds for a day, about
// twice a second. They also try TCP every few seconds, in case UDP is blocked or slow.
//
// A message is refused and counted unless it is encrypted with a key from the file, carries the cluster's name, and
// describes a valid member. Refusals are logged once a minute for each source.
//
// A node with an issuer refuses members in development mode. A node in development mode that learns of a member with
// an issuer calls Config.Fatal and stops calling Changed.
//
// Close ends this package's goroutines. memberlist's last timers end within four more seconds and have no effect.
package gossip
