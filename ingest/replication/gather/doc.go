// Package gather batches frames that arrive at about the same time: those that arrive while the store writes a batch are the
// next batch.
//
//	stream of b ──Add──┐
//	stream of c ──Add──┼─► batch that gathers          batch at work ──► Store.Append ──► done, done, done
//	own writes ─Append─┘          └──────── taken when that one is done ────────┘
//
// A node of a cluster receives many small frames, since every node sends its own. Each one costs a log record, a lock for
// each page of the head, and a context switch for the waiting goroutine. A batch costs as much as a single frame.
//
// # Waiting
//
// A batch waits until it has as many frames as were recently unanswered at once, but at most for 10 ms; then it expects only
// as many as it got. So senders that each wait for an answer share batches, and a single sender is never delayed. Package
// storage/wal batches records for a sync in the same way; behind a Gatherer it has only one writer and does not wait.
// Without waiting, 12 connections to three nodes have 4 frames in a batch instead of 7, and twice as many syncs. A limit of
// 5 ms costs 3 % more CPU time than 10 ms, with the same latency.
//
// # Order
//
// Frames are applied in the order of Add, one batch after the other. A large batch is applied while earlier ones are still
// being synced, so that the disk does not limit the rate. Each batch is answered after its own sync, and answers may pass each
// other. A large frame passed to Append is not batched: it goes to the store directly, concurrently with others.
//
// # Limits
//
// The size of the current batch is limited, and so is that of the batches that wait for the disk. When the current batch is
// full, Add waits until it is taken.
//
// # Before replication
//
// A Gatherer batches frames for one node's disk. A Batcher does the same on a coordinator, before the frames are sent to the
// replicas, and waits longer: each of its batches costs a message and a sync on every replica.
//
// All methods are safe for concurrent use.
package gather
