// Package rescue keeps a node from deleting the last copy of a sample.
//
// A node drops the shards that it has no replica of, on the assumption that it has handed them over. That is false in two cases:
//
//	it has run detached                  it has acknowledged samples of all shards, which no other node has
//	the cluster has recorded a loss      its disk may have the samples that the remaining replicas lack
//
// So every drop goes through a Guard, which first takes a snapshot in these cases. The snapshot consists of hard links, and stays
// until an operator deletes it. It is never imported automatically, because it may have series that were deleted since. Unlike a
// marker that holds drops back, it also survives a rollback to a release without this package.
//
// # Deciding
//
// A Guard decides once for each loss, as soon as the node has heard from a peer and knows a placement that is as new as the loss.
// It needs a snapshot if the node has samples but no complete replica, as when it returns after its removal. A node that still has
// replicas needs one only if it has recently given up one of the affected shards. An ordinary move, drain or removal records no
// loss, and so takes no snapshot.
//
// Only afterwards does the node record that loss in the file rescue, or forget its detachment. So a crash or a failure leads to
// the same decision at the next start. While a snapshot is due but can't be taken, the node drops no shard, and copies none: its
// old samples would be served with the new replica, although it may have missed their deletion.
//
// docs/internals/formats/rescue.md describes the files. All methods but Run may be called concurrently.
package rescue
