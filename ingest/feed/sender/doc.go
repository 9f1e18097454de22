// Package sender implements remote_write: it sends the samples that a cluster stores to other systems. The storage is the queue,
// as it is for standbys and backups. Package client speaks the protocols.
//
//	leader                                                     any node
//	which times were written through the WAL?
//	  │ they enter the backlog of each destination
//	  ├─► Raft: the backlogs
//	  ├── task: the oldest due time, and some partitions ────► read that time
//	  │                                                        keep what is newer than each series' last sent sample
//	  │   ◄── the partitions that are done ─────────────────── send it
//	  └─► Raft: the backlog without them
//
// # Order
//
// A destination has one time range in flight, of at most five minutes, and always the oldest one that is due. Each of its 256
// partitions goes to a node that holds it, so no node gets ahead of the others. Only partitions that no replica can serve are
// left behind.
//
// The log of writes names times, not samples. So each node remembers the last timestamp that it has sent of each series, which
// keeps it from repeating samples, and lets it send those of a lagging writer when they arrive.
//
// While a destination is up to date, most series are read several times for each new sample. A node therefore polls the
// partitions that it has in memory, as it does for a standby, and reads only the others.
//
// A read may return a sample that was written after the task was planned. Its predecessor may be just as recent a write, but lie
// before the task's time range; it would be lost if the newer sample went first. So after each read the node asks which earlier
// times were written meanwhile, and reads those too for the series that it is about to send.
//
// # Repeats
//
// The last timestamps are only in memory. A node that takes a partition over, or has restarted, or has not seen the response
// to a request, can't tell which samples the receiver has. It knows only the newest time that may have been sent, which the
// leader commits before each task. Samples up to that time are doubtful, and travel in requests of their own, because Prometheus
// discards a whole request of protocol 1.0 if one sample in it is out of order.
//
// Unverified requests may still mix repeats with new samples. These steps separate them, at a bounded cost:
//
//  1. Requests never split a partition that fits into one, and doubtful requests never combine partitions. When an interrupted task
//     is repeated, a request therefore has only samples that were delivered together, or not at all.
//  2. The samples of rejected requests are sent again in time order, in layers that have one sample of a series at most.
//  3. A rejected layer is bisected down to single timestamps, whose samples usually come from one scrape, and then down to single
//     samples.
//  4. When the budget for that is spent, a binary search finds the newest samples of the layer that are accepted.
//
// Times that are only due because a crash has erased the log of writes were almost certainly sent, and skip these steps. A clean
// restart keeps that log.
//
// # Losses
//
// Whatever is given up is reported. A node counts the samples that the receiver refuses, and those that arrive after a sample
// from the future has been sent for their series. A refused sample passes for a repeat only if it may have been sent before and
// the receiver objects to its order. The leader records the backlogs that it drops unread in the cursor, as time ranges.
//
// # Configuration
//
// Nodes publish their destinations by gossip, and the leader gives tasks only to those that can use a destination. It keeps the
// backlog as long as any live node lists the destination, usable or not.
//
// Sender.Run may be called once, and Sender.Set not concurrently with itself. All other methods may be called concurrently.
package sender
