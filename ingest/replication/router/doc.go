// Package router is the ingest.Store of a cluster: it splits a frame by the nodes that hold its shards, sends each node its
// part, and returns when a quorum has acknowledged it.
//
//	Writer ──frame of router refs──► Router ──┬─ own node: refs exchanged, a plain call ──► Store
//	                                   │      ├─ b: Sender.Send ──► stream ─ ─ ─► b's Store
//	        table: ref → fingerprint ──┘      └─ c: Sender.Send ──► stream ─ ─ ─► c's Store
//	        routes: fingerprint → group → nodes                          │
//	        quorum.State ◄──────────────── acks, failures ◄─ ─ ─ ─ ─ ─ ─ ┘
//
// # Coordinators
//
// A node coordinates writes only to the shards of which it is a complete replica (placement.Coordinates). The Writer forwards
// other series (package forward), and a frame that has one all the same fails with ingest.ErrNotCoordinator before anything is
// sent. So the table has only this node's series, and frames go only to its peers. Until all nodes of a cluster support
// forwarding, each coordinates every shard.
//
// A coordinator gets a small part of many requests. It joins them into batches (gather.Batcher), for a time that grows with
// the cluster up to 100 ms. A node that holds every shard does not wait.
//
// # The table
//
// The router has references of its own, which are independent of those in any node's storage. A reference is an index and a
// generation, as in the head: indexes are dense in the order of arrival, so that the series of one sender are adjacent. A
// generation is never reused for an index, so that an outdated reference is rejected (UnknownRef) and never refers to
// another series.
//
//	page of 256   lock, copies of labels (usually none)     | cell ×256, 24 bytes
//	                                                          generation, last use (minutes),
//	                                                          this node's own ref, fingerprint
//	stripe of 64  lock, slots: low half of the fingerprint → index
//
// A lookup by labels uses the stripe of the fingerprint. A sample needs only the cell, and takes no lock: all fields of a
// cell are atomic, and a reader checks the generation last. A writer that assigns a cell to another series first sets the
// generation to zero, and sets the new one last. So if the generation is the expected one, the fields read before belong to
// that series. A reader records the use before it checks the generation, and eviction checks the use after it has set the
// generation to zero. So one of the two notices the other, and no series is evicted between a sample and a Sender's request
// for its labels.
//
// Series that are unused for Options.Idle are evicted: the first frame of each minute checks a part of the table.
//
// # Labels
//
// A coordinator is a replica, so its head has the labels of its series. Lookups, definitions on streams and hints read them
// from there (Options.LocalLabels). A series of the table is in one of three states:
//
//		copied ──first local append──► stored ──the head removes it──► orphan
//
//	  - Copied: the table has the labels. That lasts while the local store lacks the series: its disk is full, for example, or
//	    the node delivers hints for a shard that it no longer holds.
//	  - Stored: the table has only the head's reference. The head checks its generation, so it never yields the labels of another
//	    series.
//	  - Orphan: nobody has the labels. The head removes series without samples at any time, as after a flush or a deletion, and
//	    the table finds out when it asks. The next lookup gives the series a new reference, and copies its labels again.
//
// Whoever passes an orphan's reference still has its labels. If the local store, a stream or a hint needs them, the write
// withdraws the series: its samples are rejected with UnknownRef, and the Writer repeats them within the same request. So they are
// never acknowledged without a complete hint. A hint has its own labels on disk, and the outbox repeats its delivery in the same
// way. A frame that still waits in a Sender after the acknowledgement may lose its labels, but it has a hint.
//
// # Routing
//
// A sample, histogram or exemplar goes to all replicas of its series' shard, including those that fill. Metadata of a metric
// goes to the replicas of the shard of the label set {__name__="metric"}. So it is replicated, distributed and acknowledged
// like samples, and found by reading each shard once. Sending it to all nodes would cost a message to each node for every
// write.
//
// A frame is not split if all its series have the same replicas, which is always so with as many nodes as replicas.
// Otherwise a first pass over the references finds the group of shards of each sample (see quorum), and a second one copies
// the columns.
//
// # Waiting
//
// The parts for peers are sent first. Then the caller's goroutine calls the own node, without a copy, and always waits for
// its answer. A failed node, including the own one with a full disk, is simply a replica that lacks a frame. The write is
// done when there is a quorum and all other nodes have answered, are unresponsive, or Options.Patience has passed since the
// quorum. It fails with ingest.StoreUnavailable if a quorum becomes impossible or the context ends before.
//
// Slow is not failed. A peer that is far behind gets a hint instead of the frame, but only if the others can be a quorum;
// otherwise the write waits for it. All limits on time grow by Options.Allowance, so a peer is slow only in comparison with this
// node.
//
// A sample is rejected if all whole replicas that have answered by then rejected it. The answer UnknownRef is no such
// rejection: the node lacks the sample, which counts as a failure unless the series is an orphan.
//
// If a replica lacks a frame or has not answered in time, Options.Missed buffers the frame on disk before the write is
// acknowledged. So for an acknowledged write each replica either has the frame, or it is durably recorded that it may lack
// it. A record only in memory would be lost if this node died, and the replica would have an unknown gap. If the frame can't
// be buffered, because the disk is full for example, the write fails, and the sender can retry on another node. Frames of
// unacknowledged writes are not buffered: the sender retries them, and they would displace acknowledged ones.
//
// # When the placement changes
//
// A write uses one placement from beginning to end. Meanwhile other nodes may have a newer one and read other replicas. The
// following must hold:
//
//	(1) a whole replica has every sample that is acknowledged, or is known to have a gap there;
//	(2) so many whole replicas have it as the placement says (placement.Held), so that when all have
//	    gaps, enough of them together have everything (placement.Suffice). Zones count there as they do for a
//	    write: see package placement.
//
// Suppose that node n fills a replica since epoch E to replace node x, and is whole from epoch F on. Consider a write with
// epoch e:
//
//   - e < E: it is not sent to n. A replica that follows E rejects frames from nodes with an epoch below E, and does not
//     acknowledge frames that it was storing when it learnt of E. n starts to copy when so many replicas follow E that the
//     others are no quorum. So the quorum of an acknowledged write includes one of these replicas, which accepted it before
//     it followed E. Thus every write with epoch e that is ever acknowledged was stored before the copy began, and is in the
//     copy.
//   - The copy may come from another replica than that one. Then the source has a gap, and n must know about it. So a write
//     is acknowledged only if this node's own placement does not exclude e after the frames for other nodes were buffered on
//     disk; otherwise the write is repeated with the newer placement. Heartbeats have the epoch, which is read before
//     checking whether frames are buffered for the receiver. So a node that gets a heartbeat with epoch E or later and
//     without buffered frames has everything that was acknowledged with earlier epochs; a node without such a heartbeat
//     reports a gap. It needs one from each node that may have coordinated the write: the present and former replicas.
//   - E <= e < F: it is sent to n too, and needs a quorum both of the current replicas and of those with n instead of x. So
//     (2) holds before and after F, whenever the write ends, and n has the samples or a gap, like any other replica.
//   - F <= e: n is a normal replica, and x gets nothing any more. While x does not know F, heartbeats of nodes that do tell
//     it that it may lack samples.
//
// x may still coordinate writes with an epoch below F, and may have hints for the other replicas. So F is a fence, and x
// stays in the placement as a former replica, whose heartbeats the replicas need. Once x follows F, the check above keeps
// it from acknowledging such a write, so its outbox has all the hints that matter. It is released when they are delivered.
// Package cluster/replica/gaps shows that (1) holds whichever epochs a replica has missed.
//
// When a move is cancelled, writes that waited for the filling node have more acknowledgements than they need. When a
// replica is removed without a replacement, earlier writes are excluded as above, and the placement says that earlier
// samples may be on one replica fewer (placement.Short). A node that was removed while it was down is fenced too: it accepts
// writes only after it was added again, so that until then no samples exist only there.
//
// A node whose epoch is rejected fetches the newer placement from the node that rejected it, and repeats the write within
// the same request. This does not need Raft.
//
// # Ownership of memory
//
// The caller's frame, and everything that refers to it, is used only until Append returns. The state of a write (the copied
// columns, the list of nodes) is shared by Append and each Sender that has not called done, and is reused when the last of
// them releases it.
//
// # Cost
//
// Between a Writer and stores that do nothing (go test -run '^$' -bench . ./ingest/replication/router), a sample
// costs 20 to 30 ns more than without a Router with one replica on three nodes, or with three on
// five, and 7 to 20 ns with three on three. A series takes 35 to 50 bytes.
//
// All methods are safe for concurrent use. Locks are taken in this order: a write's or a stripe's, free list, page, those
// of the local store.
package router
