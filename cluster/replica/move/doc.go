// Package move copies shards to this node from the nodes that have complete replicas, while all new writes already
// include this node. It decides what is copied when, and when a replica is complete. A function in Options copies the
// samples.
//
//	epoch 41   this node is to get a replica         the nodes that write learn of it one by one
//	           enough replicas know epoch 41         no write that misses this node can be acknowledged any more
//	           12 seconds later                      earlier writes are on their replicas, or known as gaps
//	           latest days ──copy──► oldest days     progress is saved after each request
//	           this node has no open gap             samples that it missed meanwhile were delivered
//	epoch 42   Filled: the replica is complete       it is read, and counts for quorums
//
// # Batches
//
// A batch is all the shards that this node is to get when it starts copying. They are copied together, one time range
// after the other, so that the samples of a small day become one part on disk and not one per shard. Shards that are
// added meanwhile are the next batch. The placement limits their number.
//
// # Requests
//
// The latest samples are copied first, since the oldest ones may be deleted by retention before their turn. A chunk is sent
// whole with every time range that it overlaps, and spans days in a merged month. So time ranges follow the senders'
// extents: a raw day, a merged month, or several small ones. A large one is divided by fingerprints into requests of about
// requestBytes. The time ranges leave no gap between them, so extents that change meanwhile cost only bytes. A failed
// request is copied again, which does no harm.
//
// # No write misses the new replica
//
// A replica that follows epoch 41 rejects writes with older placements (see package placement about the fence). It
// announces that it follows the epoch when that is saved. Copying starts when so many complete replicas of each shard
// have announced it that the others could not acknowledge a write alone with any earlier placement: they are not a
// quorum, or they are all in one zone and a write needs two. From then on, every acknowledged write is also sent to
// this node, or buffered for it. It is not necessary to wait for dead nodes, and it does no harm if a node comes back
// that does not know epoch 41.
//
// # Starting again
//
// A copy that may lack a write is useless. It starts again if
//
//   - the epoch in which the replica started has changed, because the move was cancelled meanwhile. A node that was
//     away may only learn of that when it reports the copy as complete, so the report names the epoch;
//   - another node reports that it has discarded samples that this node missed.
//
// # After a move
//
// The shard stays on the disk of the node that it has moved away from, until nobody can need it there any more. A Dropper
// decides when that is; it is pure.
//
// # File
//
// fill.json in the data directory has the progress of the current batch. It is replaced atomically. If it is missing or
// can't be read, the copy starts again. This record is wrapped with a checksum:
//
//	{"version":1,"replicas":[{"shard":3,"since":41},{"shard":7,"since":44}],"before":1700006400000,"lost":[{"from":1,"to":2}]}
//
//	replicas the shards of the batch, and the epochs in which their copies started
//	before   samples before this time, in milliseconds, are still to be copied
//	lost     samples that this node had missed before the copy started, and which the copy therefore has
//	within   from its mint up to before, the series below its prefix are copied too
//
// Run is called once. Nothing else of a Mover is to be called.
package move
