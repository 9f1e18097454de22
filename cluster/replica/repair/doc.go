// Package repair finds samples that a replica lacks and others have, and copies them. It decides what is compared,
// when, and with which nodes. Functions in Options compare and copy the samples.
//
// Each node repairs only itself. For the shards of which it has a complete replica, it asks the other replicas for
// digests, and copies the samples that they have and it lacks. Since all nodes do this, both directions are covered.
//
//	own digests ──┐
//	              ├─ equal ──────────────────────────────────────────► next
//	theirs ───────┘
//	                 differ, in some slots of some shards
//	own digests, of parts of these shards ──┐
//	                                        ├─ differ ──► fetch these slots of these parts
//	theirs ─────────────────────────────────┘             of which what is missing here is kept
//
// A digest only depends on the samples that a query can read, not on how they were received or stored. There is one
// digest per shard and slot (two hours). If they differ, the node compares parts of the shard: up to 256 ranges of
// fingerprints.
//
// # Rounds
//
// Days are compared one after the other: first those that were never compared, the latest first, and then always the
// most overdue one. The last two days are due every six hours, and all others every week. Samples younger than an hour
// are skipped, since they may still be in transit. Each step is followed by a pause of nine times its length, up to a
// minute, and copies share a rate limit with moves. Days without samples are compared many at once.
//
// A merged month is compared as a whole, with a slot for each day, because its rows hold all its days (see period). Only days
// that differ are fetched.
//
// In a round, a node first asks one replica of each shard whether all replicas are equal. That checker reads them for the
// first node that asks, and remembers the result for the others, so a pass reads each replica once. Digests are never kept:
// reading is what finds corruption.
//
// # Gaps
//
// A gap is a time range for which a node is known to lack samples. Gaps are repaired first, and at once. There are two
// kinds:
//
//	missed   Another node has discarded samples that it had buffered for this one, a node that may have had some was lost, or
//	         this node has missed an import. It still has all samples that it has acknowledged.
//	forgot   A part or the log is corrupt, missing or outdated. This node has acknowledged samples, and no longer has them.
//
// Until a gap is closed, queries read other replicas for that time. The gap is closed when each shard was compared with
// all other living replicas, and with so many that they must have every acknowledged sample: one more than the replicas
// that may lack a sample after a write. A replica that missed samples counts, since others of the quorum have them. A
// replica that forgot samples of that time does not count, and neither does this one if it did. If too few replicas are
// left that count, the gap is closed when all were compared, since no node has more. Unless one of them has no gap,
// samples may then be lost for good, which is reported first (Replica.Unrecoverable). While this node receives copies of
// shards, it closes no gap, or those copies would have to start again.
//
// The digests may still differ afterwards: the other node may lack samples that this one has. It copies them itself.
//
// Other nodes report which samples they have discarded, also after a restart. Before this node compares, it asks them
// for the time range. The answer has a number that changes with each loss, and the other node forgets the loss only if
// the number is still the same. This node saves the gaps that it has found itself in its own file.
//
// # Files and messages
//
// repair.json in the data directory has the gaps of this node and the times of comparisons. docs/internals/formats/repair.md
// describes it, and the messages of the methods repair.digest, repair.check, repair.lost and repair.repaired.
//
// Run may only be called once. All other methods may be called concurrently.
package repair
