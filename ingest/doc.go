// Package ingest converts decoded write requests to frames for the store. It defines the types of the write path (Batch,
// Run, Key, Result, Reason), the interface Appender that every stage implements, and the Writer at its end. The protocols
// (remotewrite, otlp, textimport) and intermediate stages (limit) are packages of their own.
//
// # The path of a request
//
//	body ─► decoder ─► Batch ─► Appender... ─► Writer ─┬─► frame.Frame ─► Store
//	                                                   └─► Remote ─► Forwarder ─► another node's Writer.Coordinate
//
// A decoder first reads the whole request. It does not parse labels: for each run of samples of one series it hashes the raw
// label bytes in the body into a Key. Then the Writer looks up all keys in one loop. Its cache has them in the order in which
// they came, in which they nearly always come again. A known key gives the series' reference at once. Only for an unknown
// one does the Writer get the labels from the decoder, check and sort them, and call the Store.
//
// In a large cluster most series belong to other nodes. They are never cached, so the Writer reads and checks their labels
// each time, and passes them to the Forwarder. A PlainLabeler makes that cheap for labels that are short and already sorted.
// If the Store refuses a frame because a shard has moved, the Writer drops the cached references of the batch and routes it
// again.
//
// Labels that a request shares between series are expanded in pieces of at most 4 MiB, which are charged to the memory of
// writes in progress. A request whose labels are too large in total is refused before its first piece is stored.
//
// # Scopes
//
// Writer.Append enforces the scope of the user in its context, whatever the protocol. When it reads the labels of a series it
// first forces the scope's labels and checks its matchers, then finds the HA pair, and then computes the shard. A series
// outside the scope is rejected as OutOfScope, and metadata is dropped silently. The keys of a scoped batch are combined with
// a secret hash of the scope, and so is Batch.RefsOf. A known series therefore needs no further check, and equal bytes of two
// scopes never find the same entry. A forwarded batch has its final labels, and no user.
//
// Quotas limit the series with certain labels, on the node that coordinates them. They may postpone a new series until
// concurrent writes have ended; the Writer then writes the batch in several rounds.
//
// # Relabeling
//
// The series of a batch that is marked as Received are relabeled after the scope and the HA pair, and must still be in the scope
// afterwards. The limits on labels apply to the result. Each list of rules has a salt too, so the cache has the outcome for a known
// series: its reference, or the rule that drops it.
//
// # Native histograms
//
// The Writer that first receives a histogram normalizes or rejects it, before it is stored or forwarded. From then on it is passed on
// unchanged, also to the Writer of another cluster (Batch.Accepted).
//
// # Late samples
//
// Late samples are accepted, with two exceptions where Prometheus relies on its storage to reject them: the stale markers of a
// source that has ended (Run.InOrderOnly), and the zeros that the Writer adds at start timestamps. The coordinator drops them
// if its own replica has a newer sample of the series, so replicas, hints and the WAL only ever see ordinary samples. During a
// rolling upgrade from a release without forwarding, a node may coordinate series that it does not store, and then keeps them.
//
// # Keys
//
// A Key is a 128-bit hash with random secrets that are created when the process starts; 96 bits of it are stored and
// compared. Two raw forms of one label set (another order, an empty label) have two keys and one reference. Each wire format
// has its own secrets, so that bytes of one format can't match a series of another. A key never leaves the process.
//
// # Results
//
// An error of Append concerns the whole batch, which may be retried: samples are idempotent. Without an error every sample
// is either written and counted, or rejected and counted under a Reason. Reasons have stable IDs, and one table has their
// HTTP status: a temporary fault is never a 4xx other than 429, and a rejection that lasts for more than a minute is never
// 429 or 5xx.
//
// Timestamps are checked with this node's clock, which may be wrong. So before a sample is rejected the Guard is asked for
// the time of other nodes.
//
// All types except Batch and Rejections are safe for concurrent use.
package ingest
