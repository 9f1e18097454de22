// Package deletions makes all nodes of a cluster delete the same samples, and keeps deleted samples from coming back.
//
// The nodes agree on a list of numbered deletions: State, which package consensus replicates. Each node has a Deleter, and
// carries them out in order:
//
//	any node      Delete    adds a deletion to the list, which becomes number 7, and waits for all living nodes
//	each node     Run       carries out 5, 6 and 7, and publishes the number of the last one by gossip
//	the leader    Run       removes 6 from the list when all nodes of the placement have carried it out
//
// What is deleted is bytes here. Samples with timestamps after the request are not deleted, so that all nodes keep them, however
// late they carry out the deletion.
//
// # Nodes that are behind
//
// A node that was down still has deleted samples. They do not get to nodes that have carried out the deletion:
//
//	queries, moves   read other replicas for the time range of the deletion: see Gaps
//	repair           fetches nothing from a node that is behind: see Fetch
//	outbox           drops what it has buffered for that time range, which repair then copies, and delivers only to nodes with
//	                 the same number: see UpToDate
//
// Samples that were imported after a deletion must survive it on a node that carries it out late:
//
//	imports          wait until the node has carried out the deletion: see After
//	repair, moves    fetch nothing while the node is behind: see Fetch
//	gaps             stay open while the node is behind, even if it seems to have the samples: see IsBehind
//
// Nothing is fetched or imported while a deletion is being carried out. Only samples that are on their way to a replica at
// that moment are stored as if they had been written later.
//
// The list also waits for a node that was declared lost, unless that has no replicas left and the list is half full. Such a node
// drops all samples of the shards that it has no replica of any more: see CatchUp.
//
// # Nodes that were rolled back
//
// A node whose store is from an earlier time needs deletions that have left the list. So each node keeps a history of the last
// ones that it has carried out, from which others replay them: see Replay. The history never goes beyond the node's own store, so
// a rollback of all nodes does undo deletions.
//
// # Cleanups
//
// A deletion without a selector frees the space of earlier ones, which can take a day. It changes no samples, so a node counts it
// as carried out at once, does the work in the background, and publishes separately up to which number that is finished. Only the
// request waits for that. The cleanup stays in the list until then, so that a node that restarts goes on with it.
//
// # Encoding
//
// Commands, results and snapshots are JSON with a version; docs/internals/formats/deletions.md shows them.
//
// All methods but Run may be called concurrently. The list that Pending returns is never changed.
package deletions
