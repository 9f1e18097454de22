// Package restore reads backups from a bucket: it lists them, checks them, and sends their samples to a cluster. It runs in the
// command-line client, and needs no node of the cluster that wrote them.
//
//	Source ── Clusters, Choose ──> Cluster ── Open ──> Backup ── Plan ──> Plan ── Run ──> Sink
//	                                  └── History, Check
//
// Run reads one day after another, the newest first:
//
//	list ──> download (several at a time) ──> decode and filter ──> merge a batch by series ──> Sink
//
// The filter keeps the partitions that a segment still stands for, and the series and times that the user has selected. It
// removes the samples of each deletion that the cluster carried out after it had read the segment. Deletions therefore never
// reach the target, and samples that were written again after a deletion are restored.
//
// The objects of segments that overlap go through a Sorter instead of a batch, and are sent at the end of their day: see Plan.JoinWith.
//
// A Cluster whose backups have forked cannot be opened until Cluster.On has chosen a branch.
//
// An object that is missing, corrupt, archived or unreadable is a Loss, and costs only what is in it. If it is a manifest, a list
// or a catalog, the previous version takes its place. Other errors of the bucket are retried for a while, and then end the work.
//
// Memory does not depend on the size of a backup: Run holds the list of one day, the downloads and one batch.
package restore
