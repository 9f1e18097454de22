// Package dedup deduplicates HA pairs of Prometheus servers, which scrape the same targets and differ only in one label. One
// replica is elected, and only its samples are stored; the others are standbys. When the elected replica falls silent, a
// standby takes over after its last sample, so that no series goes back in time and rate() sees no false resets.
//
//	{cluster="eu", __replica__="a", ...}   the cluster names the pair; the replica label is taken off,
//	{cluster="eu", __replica__="b", ...}   so that both name one series
//
// Only remote write and OTLP are deduplicated (ingest.Batch.FromSender). In scrapes, rules, pushes and imports, the same labels
// are ordinary ones.
//
// # Origins of series
//
// The ingest.Writer finds a series by a hash of its raw labels, including the replica label, without parsing them. So its
// cache also has the series' origin: a number for the pair and the replica. There is one decision for each origin in a
// request, and nearly all requests have only one. Requests that mix pairs and replicas are handled series by series. Series
// without both labels have no origin and are not affected. Series of a standby are cached but not created, so that they take
// no space in the head.
//
// # Terms
//
// The replicated state of a pair is a term: the elected replica, when it was last heard, and the timestamp after which its
// samples are accepted.
//
//	      samples of a ──┐ newest one
//	heard ───────────────┤·········· failover ··········┐ b is heard and elected
//	                     │                              │
//	                     └─ after: samples of b, those ─┴─ samples of b that come from now on
//	                        that came meanwhile
//
// A term is over when the elected replica was not heard for Failover, by the clock of the node, not by timestamps. Then the
// replica heard next is proposed, be it the elected one or another. The proposal names the current term: of two concurrent
// proposals the second fails and returns the new term. During a term every node decides by itself: it accepts samples of the
// elected replica only. In the last seconds of a term (slack) the elected replica must be proposed again before its samples
// are accepted, since other nodes might consider the term over before they hear of it.
//
// Nodes report when an elected replica was heard and the newest timestamp accepted from it, in one command for all pairs and
// at most twice a second: whenever that is Update later than the committed state, and when the replica has been silent for
// Update. So all nodes know what was accepted when a term is over, and the next term accepts only later samples: there are
// no duplicates, and no series goes back in time. If the node that heard the replica dies together with it, before it could
// report, no node reports silence. Then the next term begins where that node may have got to (Update and slack after the
// last report), which leaves a gap of at most that length. If other nodes heard the replica too, they report silence, and
// samples that the dead node accepted later are duplicated, for at most Update and slack.
//
// A request that waits for admission, or is refused by it, counts as hearing its replica (ingest.Writer.Hear). A failover
// during a backlog would leave a gap, since the elected replica has delivered some series further than others.
//
// A replica that is elected again keeps its bound: if it was only disconnected, its late samples leave no gap. Timestamps in
// the future count as at most Failover ahead, so that a wrong clock does not block a pair.
//
// # Buffered requests of standbys
//
// Samples of a standby are answered with success, so their sender forgets them; but they may be the only ones since the
// elected replica fell silent. So nodes buffer these requests (Keep), compressed as received, and decode them again only if
// necessary. Once a second a node decides what to do with each:
//
//	the elected replica is stored up to a later time     thrown away; seconds later, while it is heard
//	their replica is elected                             served again, by the handler that served them first
//	they are of an absence of the elected replica        likewise
//	neither, for Failover and five minutes               given up, as is the oldest when there are more than KeepBytes
//
// Every node does this for its own requests, no matter which node proposed the election. When a request is served again,
// only the samples of the elected replica are accepted; those of series without an origin are written again, which changes
// nothing. They are late by Failover or more, which the storage accepts. A node that stops loses its buffered requests.
//
// An elected replica that returns before Failover, after a restart for example, stays elected, and the samples that standbys
// sent in its absence are written too:
//
//	samples of a ──┐ newest one told          oldest one since ┌── samples of a
//	               └───────────── samples of b ────────────────┘
//
// That time counts as an absence if it is 1.5 times as long as the usual interval between two samples. So a replica with a
// long scrape interval has none, and neither has one that was disconnected and now sends its backlog. Senders may spread
// their requests over the nodes, so a node that accepted samples from an absence reports that, and others wait for such
// reports.
//
// After a failover a series may lack one scrape, if the replicas scrape it at different moments: the new term begins after
// the newest sample of any series of the pair.
//
// # Scopes
//
// The name of a pair includes the scope of its writer, so equal cluster labels in two scopes are two pairs, while two users
// with the same scope share theirs. A scope that changes gets new pairs. A scope takes at most half of the room in the Table
// that the others have left, and a full buffer drops the requests of the user who has the most in it. A buffered request is
// served again with its user's current scope, and is dropped if the user has been removed.
//
// # Where terms live
//
// Table is a replicated state machine (consensus.State): all nodes of a cluster apply the same commands in the same order.
// On a single node, File stores it, so that after a restart the first replica heard does not overlap with samples of the
// other. An election is on disk before the samples that depend on it.
//
// Without a quorum there are no changes. Samples of the elected replica are still accepted, even after a silence. Requests
// of a replica that would have to be elected get 503: its sender keeps the samples and retries until there is a quorum
// again, so nothing is lost. Reports are retried until they are committed, which takes up to two seconds after the quorum's
// return. So a node proposes a failover only after its proposals have succeeded for longer than that (slack), also after its
// start. While they fail, it tries with a proposal that changes nothing.
//
// # Answers
//
// Samples of a standby are answered with success, since the elected replica's are stored. The counts in responses of remote
// write 2.0 include them, because Prometheus treats a response without written samples as a failure. ingest.Result counts
// them separately.
//
// # Concurrency
//
// All methods are safe for concurrent use; call Keep once, before all others. Locks are taken in this order: Elections.mu,
// then Table.mu; File.mu, then Table.mu. The lock of buffered requests is never held together with others. Only File.mu is
// held during a proposal.
package dedup
