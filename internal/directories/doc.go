// Package directories stores each tenant's directory and replicates it to every node. Package directory models it.
//
//	Apply ─▶ plan ─▶ this disk ─▶ this memory ─▶ push to all members ─▶ return
//	every 5 s: compare roots ─▶ compare buckets ─▶ fetch the rows that differ ─▶ disk ─▶ memory
//
// Any node may write. Each record is a row with a version, and the newest row of a key wins everywhere. A deletion is
// a row without a value. It stays on disk for good, so that a node that was away for any time brings nobody back.
//
// A change is all or nothing on each node, also across a crash. A node that catches up applies what it has fetched
// at once, when that equals one state of the other node. There are two exceptions: photos are stored as they
// arrive, and a node that finds further changes in maxRounds rounds applies what it has and fetches the rest later.
//
// Apply returns after a second node has stored the change, if the cluster has one, and after every member that
// answers promptly shows it. Reads take no lock and, except for photos, never touch the disk.
//
// The package does not decide who may read or write. While no tenant has a directory, it sends one request to each
// member at startup and nothing else.
package directories
