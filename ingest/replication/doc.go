// Package replication takes a write to the replicas of its shards. The Replicator builds this path from the packages below it, and
// keeps a stream and a delivery of hints running for each peer:
//
//	ingest.Writer ── shards of other nodes ──► forward ── rpc ──► a replica's Writer, and on from there
//	      └── frame ──► router ──┬── this node ──► gather ──► Store
//	                      │      └── each other replica ──► stream ── rpc ──► its Receiver ──► gather ──► Store
//	                      └── quorum: have enough complete replicas of each shard stored it?
//	                            a replica has failed ──► outbox ── when it is back ──► stream
//
// Package router explains why no acknowledged sample is missed, even while the placement changes. What happens to a replica that has
// missed samples is up to cluster/replica, which also tells the Replicator when the placement has changed.
//
// # Concurrency
//
// Before a node joins its cluster, it calls Open, sets Replicas and Writer, and calls Serve. It calls StopWriting before it leaves,
// and Close last.
//
// SetPlacement, AnnouncePlacement, FetchNewerPlacement and ForgetRemovedNodes belong to one goroutine. The other methods may be
// called concurrently.
package replication
