// Package backup continuously copies a cluster to a bucket. One node, the writer, decides what is copied, the nodes read and
// upload their own shards, and the writer adds the manifest. Package archive has the format, and package restore reads it.
//
//	writer                                                       any node
//	what has changed since the cursor? (standby/source)
//	  │ feed.Cursor: these times enter the backlog
//	  ├── task: a time range and some partitions ──────────────► read, upload bundles
//	  │   ◄── segments ─────────────────────────────────────────
//	  ├─► lists of the days that changed, the catalog, the manifest
//	  └─► Raft: the cursor, and the name of the manifest
//
// The storage is the queue, as it is for a standby. A new writer reads the manifest that Raft names, and continues from the
// cursor. The writer also commits the key of a manifest before it writes it, so a deposed writer writes none, and a manifest
// that Raft does not name is known to be another cluster's.
//
// # The writer
//
// The nodes that have a backup vote on its settings (see package vote). The Raft leader is the writer, unless it has none or has lost
// the vote, and another living node has not. The checkpoint records the winning values. A shorter Keep waits for a day.
//
// # One history
//
// A session begins by comparing the manifests in the bucket with the one that Raft names: see checkpoint.resume.
//
//   - If later manifests continue it, the cluster has been rolled back. It adopts the newest one, and compares all samples.
//   - If they appear after this process has written one, a clone is running. Each cluster continues its own branch, and
//     prunes nothing, until an operator resolves the fork.
//   - If it has vanished from an unchanged location, nothing is written until it is back, or an operator starts over.
//
// # Rounds
//
// A round copies the times that have changed, the newest first. It spends at most a minute on older times; if more are left,
// it writes an incomplete manifest, and the next round begins at once. A round is complete if nothing that has changed is left,
// every shard could be read, and so could the catalog. Without changes it reads no samples, and uploads only a manifest.
//
// # Periods
//
// Recent changes are uploaded as increments, which are added to the backup. Increments repeat the labels of every series,
// so they are consolidated: their period is read again, and replaces them. A period is a slot of two hours from an hour after
// its end, a day from three hours after its end, and a month once all of it is downsampled. The segments of a period have
// digests. When it changes again, only those that differ from the cluster are uploaded.
//
// # Doubts
//
// If a node has lost its change log, all times count as changed. Rounds compare them at full speed, and are incomplete until then.
//
// Deletions, downsampling and retention add no samples, so they never make a round incomplete. Their times are compared between
// the rounds, for a tenth of the time. Consolidation runs the same way, for half of the time. A round that an operator has
// requested does up to five seconds of both.
//
// # Deletions
//
// A deletion starts a round, and is stored in the catalog. It hides the samples of segments that were read before it, until
// a comparison replaces them. A comparison that misses samples while a deletion is under way is repeated once that is recorded.
//
// # Losses
//
// A backup must not follow the cluster when that loses data. So a segment is only replaced in those partitions in which the
// cluster still has its samples, or its series if they are downsampled. Otherwise it is retained beside the new segment, until
// its samples are back, deleted or expired. Counts normally prove that nothing is lost. If they fall short, or the segment predates
// the session or the loss of a change log, its objects are downloaded and compared, without the samples that deletions match.
//
// The cluster may also lose samples before they are copied. Each manifest records the losses of which its queries warn.
//
// The bucket can lose objects too. The writer lists them in the first round of a session, in requested rounds, and hourly, and
// replaces the segments that lack some. If the cluster lacks those samples as well, rounds are incomplete.
//
// # Listings that lag
//
// Some buckets list a new object only a while after it can be read. So the writer asks for an object before it calls it missing,
// and waits until its last manifest is listed: before it writes the next one, and before it reports a requested round as done.
//
// # Shared directories
//
// A node uploads only if it can read the writer's last manifest. Otherwise it has another configuration, or a directory that
// is not shared, and the remaining nodes do its work. The checkpoint counts such nodes.
//
// Backup.Run may be called once. All other methods may be called concurrently.
package backup
