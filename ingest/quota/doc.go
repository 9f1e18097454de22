// Package quota enforces the limits of users on their active series (scope.Limits.ActiveSeries).
//
// A quota covers all series that have a user's forced labels, whoever writes them: the user, its rules, a scrape, or another
// node that forwards a write. A series must fit into every quota that covers it, and of users with the same labels the lowest
// limit applies. The quotas of a series are found in a trie of labels, at a cost that does not grow with the number of users.
//
// # Counting
//
// Nodes exchange nothing about quotas. Fingerprints spread a user's series evenly over the shards, so a node that holds a
// third of the shards allows a third of the limit. The count is that of the head's index, and therefore follows series that
// are replicated, replayed or removed. Series of shards that the node has given up stay in its head for hours, and are
// subtracted. Only the coordinator of a write decides; its replicas store what it sends.
//
// # Concurrent writes
//
// Every replica of a shard may coordinate, and learns of the series that the others have admitted only when their samples
// arrive. If each took all the room that it sees, a burst would exceed the limit by the replication factor. So a node assumes
// that the other replicas have as many new series in flight as it has itself, and postpones those that would then not fit:
//
//	stored ≥ share                              reject
//	stored + replicas × in flight < share       admit
//	in flight < share/50, and there is room     admit, so that the last steps are not tiny
//	otherwise                                   postpone
//
// The ingest.Writer claims postponed series again when a write in flight has ended, within the same request. A series is
// thus rejected only if the quota is really full, and a request that fills it takes about ten rounds of replication.
//
// Quotas are safe for concurrent use. Their lock is taken before those of the head.
package quota
