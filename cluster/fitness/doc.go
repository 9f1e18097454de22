// Package fitness turns a node whose disk is full or stalled, or whose connections fail, into an absent one, which the cluster
// already copes with.
//
//	Disk ── stalls ──┐             ┌── gossip ──> Fit: the others assign it no rules, and forward no writes to it
//	Yielding ────────┼──> Monitor ─┼── Fit: it gives up its targets, its pushed groups and dispatching
//	Options.Full ────┘             ├── Withdrawn: it fails its readiness check
//	                               └── it gives up Raft's leadership, and exits after a long stall
//
// A node is unfit while its disk is full or has stalled for StalledAfter, and for a minute afterwards. It stays a replica, and
// answers queries. A long run of slow operations counts as a stall too, but never leads to an exit. Neither does the network,
// for which package links decides who is unfit.
//
// # A shared fault takes no node away
//
// All disks may fill up or stall together. So being unfit changes nothing by itself: each step requires fit, live nodes that
// can do without this one, and is undone when there are none left. An exit can't be undone, and an idle peer may not have noticed
// its own stall yet. So before a node exits, it has its peers write to their disks.
//
// # Independence of the disk
//
// The Monitor's loop must go on while the disk hangs. It therefore takes no lock that is held during I/O, and does not log, since
// the log may be on the same disk. Package problems reports what it finds.
//
// All methods may be called concurrently, Monitor.Join and Monitor.Run only once.
package fitness
