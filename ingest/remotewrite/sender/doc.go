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
// # Positions
//
// The last timestamp of a series is its position. A node that gets a partition fetches its positions from all other nodes. A node
// that stops sends its positions to its successors, and saves them. An interrupted task starts no further request, but waits up
// to three seconds for those in flight. It is then simply repeated, and finds only what is left.
//
// A position is a lower bound, and of two the higher one wins. So a handover that is late, repeated or incomplete never skips a
// sample, and nobody has to know which node sent a partition last.
//
// # Repeats
//
// After a crash or a lost response, the receiver may be further than the positions say. A node
// knows only the newest time that may have been sent, which the leader commits before each task. Samples up to that time are
// doubtful, and travel in requests of their own, because Prometheus discards a whole request of protocol 1.0 if one sample in it
// is out of order. It accepts a repeat of the last sample of a series, which is the usual case.
//
// A refused request may mix repeats with new samples. If a series has a later sample at a time that is not due, that one has
// been sent, so its refused samples are repeats. The others are sent again in time order, in layers that have one sample
// of a series at most. A refused layer is divided into groups, and a refused group into single samples. There is no shortcut:
// a refusal proves nothing about any one of several samples, and trying a newer sample first would shut out the older ones.
//
// Dividing has a limited rate. A task that runs out of time holds back only the series that are still in doubt, and postpones
// their partitions. After two minutes of dividing, their current samples take precedence, and refused layers are given up as
// unconfirmed. Even that loses nothing if all repeats are older than all new samples, since the layers with the last repeat of
// each series are accepted.
//
// # Losses
//
// Whatever is given up is reported. A node counts the samples that the receiver refuses, and those that arrive after a sample
// from the future has been sent for their series. A refused sample passes for a repeat only if it may have been sent before and
// the receiver objects to the order of that very sample. The leader records time ranges in the cursor: those of backlogs that it
// drops unread, of unconfirmed samples, and of writes that the nodes have lost track of.
//
// # Configuration
//
// Nodes publish their destinations by gossip, and the leader gives tasks only to those that can use a destination. It keeps the
// backlog as long as any live node lists the destination, usable or not, and for a day after that.
//
// Sender.Run may be called once, and Sender.Set and TurnOff one at a time. All other methods may be called concurrently.
// Locks are taken in the order memory.turn, partition.turn, inbox.mu.
package sender
