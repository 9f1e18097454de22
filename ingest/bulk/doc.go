// Package bulk imports data that is already encoded: chunks and windows from Prometheus blocks, snapshots and backups. It has
// the client, the HTTP endpoint and the cluster half. The data bypasses the WAL and the head.
//
//	Sender ── POST, one bundle ──> Handler ── validate ──> Cluster ──┬── this node: Backfill
//	                                                                 ├── bulk.store ──> other replicas: Backfill
//	                                                                 └── bulk.loss  ──> outboxes, if a replica has failed
//
// A replica stores only the samples that it lacks, so any request may be repeated. After the samples, a CatalogImporter adds the
// rule groups, pushed groups and metadata of a backup or a snapshot (catalog.go).
//
// # Validation
//
// The Handler applies the limits of remote write to the body, the labels, the histograms and the timestamps, and decodes
// every chunk. An invalid series or chunk costs only itself: the rest is stored, and the response is a 400 with counts.
// Three limits do not apply, because they protect the head: the number of active series, the rate of new series, and the
// out-of-order window. A request that needs too much memory, in all or for one series, gets a 413, and the Sender halves it.
//
// A user's scope is applied first, as in other writes. Series that its labels make equal are joined. The samples count toward
// the user's samples per second. The user's limit on active series does not apply, since no series becomes active.
//
// # Replication
//
// Any node coordinates. It sends each replica its series, including replicas that are still filling, and needs the same quorum
// as a write (package quorum). There are no hints, since they would be as large as the import. Instead, if a replica has
// failed, the replicas of its shards record a loss for it in their outboxes, and publish that as a gap. Queries then avoid the
// node for that time range until it has repaired it. The import is acknowledged only when a quorum has recorded the loss,
// so the gap is as durable as the samples.
//
// A replica checks the epoch of the import's placement after it has stored the samples, and after it has recorded a loss. So,
// as for writes (see package router), the samples and gaps of every acknowledged import exist before a copy to a replica that
// the import did not know can begin. A coordinator with an outdated placement fetches the newer one, and starts over.
//
// # Deletions
//
// Restored samples are often those that were deleted by mistake, and a replica must not apply that deletion to them later.
// So an import names the last deletion that the coordinator knows of, and all replicas store it after exactly that one. A
// replica that is behind waits. One that is ahead says so, and the coordinator starts over with the later deletion. A replica
// that has missed both the deletion and the import may repair its gap only after it has carried out the deletion (see
// package deletions).
//
// # Samples that are left out
//
// A downsampled window cannot take samples between its first and its last one, and of two values for one timestamp, all replicas
// keep the same one (series.Resolve). Each replica counts the displaced and the conflicting samples that it leaves out, and the
// windows that it gives up for more numerous samples. The response has the highest counts for each series. Nothing is rejected for
// that, since the client decides whether it is a failure.
//
// The write path compares nothing, so a command that has sent text or remote write sends the same samples again as chunks, marked
// as received. The Handler relabels those like the write path. The replicas then normally find nothing to store, and only count.
//
// # Size limits
//
// Retention drops the oldest parts some time after they have made a node exceed its size limit. So a client asks for the Target again
// after its last request, and every node says what it has dropped since the first one, or will drop next (Client.CheckSizeLimit).
//
// # Messages
//
//	bulk.store   order, then a bundle → reply, then counts after a success, unless the order has version 1
//	bulk.loss    loss → reply
//	bulk.size    {"since":MILLISECONDS} → {"before":MILLISECONDS,"provisional":true}
//
//	order = version u8 (1 to 3) | uvarint epoch | uvarint deletion
//	loss  = version u8 (1) | uvarint epoch | varint mint | varint maxt | uvarint count | node 16 bytes...
//	reply = order of version 1: zeros for success, or else the replica's newer epoch or later deletion
//
//	counts = version u8 (1 or 2: that of the order, less 1) | uvarint count | entry...
//	entry  = fingerprint u64, little-endian | uvarint displaced | in version 2: uvarint conflicts | uvarint replaced
//
// An order has version 3, and bulk.size is used, once the cluster has protocol.CheckedImports.
package bulk
