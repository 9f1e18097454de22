// Package forward sends writes to the nodes that coordinate them. Only a complete replica of a shard coordinates writes to
// it, so that a node's series tables, streams and heartbeats follow its own shards, not the cluster.
//
//	receiving node                                      coordinator (one per replica set)
//	Writer ─┬─ own shards ──► router                    Server ──► Writer ──► router ──► replicas
//	        └─ others ──► Forwarder ══ labels, samples ══► │          limits    batch, quorum, outbox
//	                          ▲                            │
//	                          └══ counts, rejections, gaps ┘
//
// # No state per series
//
// Each request carries the full labels of its series, and the receiving node remembers nothing about them. The
// coordinator hashes the labels and looks them up in its Writer's cache, as it does for a client. A fingerprint only
// chooses the shard: it never identifies a series.
//
// The series of a request share most of their labels, so it is compressed as a whole, with S2.
// Each request stands alone: a retry, a restart or a new placement has no dictionary to bring in step.
//
// The receiving node checks labels and deduplicates HA pairs. The coordinator checks timestamps and histograms, and applies
// the limits on series against its own head, which also decides about samples that must be in order. Its rejections are
// final, and are merged into the result of the request.
//
// # Choosing a coordinator
//
// A node ranks all others once for each placement: its own zone first, and then by a hash of both IDs. A shard goes to its
// highest-ranked healthy replica. So a request reaches about one node per replica set, and different receiving nodes
// spread the work. Nodes that are dead, silent or suspect are tried last.
//
// # Failover
//
// If a coordinator fails, its part of the request goes to the next replicas at once. If it has not answered after
// hedgeAfter, the part is sent to them as well, and the first success counts. Samples are idempotent, so it does no harm if
// both store them. The next coordinator waits up to a second for the frozen replica, so the write takes less than two
// seconds in all. A part is not hedged to an unhealthy replica: that would double the work of an overloaded cluster. For the
// same reason, a healthy coordinator gets more time while this node is slow itself (Options.Allowance), and while it
// keeps storing other writes. Such a coordinator is busy or waits for a slow replica, and so would the next one.
//
// A coordinator that has failed or was late is suspect, and later writes avoid it. Once a second one of them is also sent to
// the suspect, without waiting for its answer. The suspicion ends with the first success in time.
//
// A request has the epoch of its placement. A node that does not coordinate a shard of it fetches that placement if its own
// is older. Otherwise it answers with its own epoch, and the receiving node fetches that one and routes the part again.
//
// # Reading one's own writes
//
// A coordinator may acknowledge a write that a slow replica lacks, and that replica notices its gap up to a second later.
// So each answer lists the gaps in the coordinator's outbox, and the receiving node adds them to its own view (Gaps) until
// the replicas report them themselves. A rule therefore reads what the previous rule has written.
//
// # Limits
//
// A large batch is forwarded in rounds of about roundBytes, one after the other. A coordinator checks the decompressed
// size of a request against MaxMessage, and charges it to its limit on the memory of writes in progress, before it decompresses
// anything. It never waits for that memory, because two nodes that forward to each other could then wait forever. It refuses
// the request, which goes to the next replica. docs/internals/formats/forward.md describes the messages.
//
// All methods are safe for concurrent use.
package forward
