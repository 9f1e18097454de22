// Package plan decides which node reads which shards and times of a query, so that each sample is read exactly once
// wherever possible. It is a pure function of plain values, and a plan prints as text.
//
//	select {__name__="up"} from 2026-01-02T03:00:00Z to 2026-01-02T04:00:00Z at epoch 7
//	  node a: shards 0-127 of 256
//	  node a: shards 255 of 256 from 2026-01-02T03:00:00Z to 2026-01-02T03:29:59.999Z
//	  node b: shards 128-254 of 256
//	  node b: shards 255 of 256 from 2026-01-02T03:30:00Z to 2026-01-02T04:00:00Z, merged
//	  node c: shards 255 of 256 from 2026-01-02T03:30:00Z to 2026-01-02T04:00:00Z, merged
//
// A shard is read from one replica that is complete, alive and without a gap in the query's times. Each node has its
// own fixed order of preference: itself, then its zone, then the other zones (see rankNodes). So a plan needs about one
// node for each replica set, and different nodes spread their queries over the replicas. A node that has just missed
// its heartbeats is read only for samples that the others lack. So is one that has yet to apply a deletion in the query's times.
//
// # Gaps
//
// If every living replica has a gap somewhere, the times are cut at the gaps, and each stretch is read from a replica
// without a gap in it. If all have gaps in a stretch, all of them are read there, and their samples are merged. Such
// stretches are widened to whole minutes, so that gaps that begin at almost the same time need no separate calls.
//
// A partial result needs all samples of a series on one node. Plan.Delegate assigns each shard that is read from
// several replicas to one of them, and lists what it has to read:
//
//	node b: shards 255 of 256, merged there from
//	  node b: shards 255 of 256 from 2026-01-02T03:00:00Z to 2026-01-02T03:29:59.999Z
//	  node b: shards 255 of 256 from 2026-01-02T03:30:00Z to 2026-01-02T04:00:00Z, merged
//	  node c: shards 255 of 256 from 2026-01-02T03:30:00Z to 2026-01-02T04:00:00Z, merged
//
// The merge may still lack samples. Every acknowledged sample is on a quorum of the complete replicas, or on fewer if a
// replica was removed without a replacement (placement.Held). So the merge has them all if the unreachable replicas are
// too few for such a quorum (placement.Suffice, which counts zones as writes do). Otherwise the stretch is reported as
// missing, and read as far as it can be.
//
// If all replicas must acknowledge each write, as with two of them, each has every acknowledged sample. Then a gap
// matters only if the replica lost samples that it had acknowledged.
//
// A replica whose retention has dropped samples that other nodes still have has a gap there too (package cluster/replica/horizon). If no
// other replica fills it, the stretch is missing permanently, which is a warning and not an error.
//
// The history of a replica that has restarted while a writer is away is unconfirmed (package cluster/replica/gaps). It is avoided and
// merged like any gap. But if that does not suffice, the replica is read alone, with a warning.
//
// All this holds only for the placement in force. By an older placement, a replica may look complete although writes
// have gone on without it. So a node fetches the current placement when it starts, before it plans a query.
package plan
