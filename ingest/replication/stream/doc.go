// Package stream implements both ends of the protocol that sends frames of samples to a replica. Each frame is sent once and
// answered once. Labels are sent once per stream; then a sample takes about a byte.
//
//	     node that takes the write                               replica
//	Send ─► copy ─► queue ─► writer ══ frames, beats ══► decode ─► exchange ─► Store.Add
//	          │                                                         (in order)
//	       pending ◄── done(rejected, err) ── reader ◄══ acks, beats ═════════════┘
//
// # Sender
//
// There is one Sender for each peer. Send copies a frame and returns. The copy is kept until the frame is answered, so that
// it can be sent again on another stream, with the labels that are missing there. Copying costs a nanosecond for each
// sample. Encoding costs tens of nanoseconds, and is done by the stream's writer, one frame after the other, since a frame
// is encoded relative to the previous ones. Frames that wait together share a message. Delaying small frames until previous
// ones are answered, like Nagle's algorithm, was tried: it cost 20 % more CPU time on three nodes, even with a limit of 2
// ms, since the receiver can batch more if frames arrive earlier.
//
// Each accepted frame is completed exactly once: answered by the peer, or failed. Frames fail if the peer can't be reached
// within ten seconds after the sender's start, or at the first attempt after a stream broke, if there is no answer within
// Options.Timeout, and when the Sender ends. Send returns an error immediately while the peer is down or too much is
// pending. Whether a slow peer gets further frames is up to the caller, which knows if it needs the answer (Slow, Skip).
//
// Each Sender numbers its frames from 1. A frame that is too large for one message is split into several, each with its own
// number, which are completed together.
//
// # Labels
//
// References belong to the sender: dense numbers with a generation. For each stream the sender has an array, by index, with
// the generation that was defined on the stream, and the last value, so a sample of a known series costs one access. Other
// series are defined (frame.SeriesDef) in the frame that uses them. The array is discarded when the stream breaks, so the
// sender never assumes that the peer knows a series from an earlier stream.
//
// The receiver has an array with its Store's references and the last values, by the sender's index, and keeps no labels.
// Samples whose series the Store has removed or could not create are answered with frame.UnknownRef, and the sender repeats
// only those, with labels. The sender's node has them in its head. Here they would take some hundred bytes for each
// series of each sender, only to save a round trip for series without a sample for hours.
//
// # Order
//
// Frames are passed to the Store in order, without waiting for the disk. It stores several at a time in that order (see
// package gather), and their acks share a message.
//
// # Liveness
//
// A replica that has not heard a node for a second must assume that it lacks samples that the node has acknowledged. So each
// message with frames, each heartbeat and each answer to one says that its node is alive and whether it has buffered frames
// for the receiver. Nodes send this to each other every 450 ms: see Beats, which a node's Senders and its Receiver share.
// Detecting dead connections is left to the transport.
//
// A node that shuts down cleanly with an empty outbox ends each stream with a goodbye. Until it connects again, its peers
// list it as stopped in their own status, so that they can vouch for it to each other (see package cluster/replica/gaps).
//
// # Epochs
//
// Each status has the epoch of the placement with which its node writes. A receiver that must not accept writes with such an
// old placement any more rejects the frames (Stale), even if the placement changed while they were being stored. If the
// epoch is newer than the receiver's own, it fetches the newer placement.
//
// # Messages
//
// docs/internals/formats/stream.md defines the bytes. Acks may come in any order. A message that can't be decoded breaks the stream.
//
// Float samples have two formats, and each message says which one it uses.
//
//	plain     a byte for the index, and 8 more for a value that has changed      hints
//	compact   runs of indexes and timestamps, and values as in package delta     everything else
//
// Unlike the WAL, a stream does not sort the samples of a frame, since acks refer to their positions.
//
// # Cost
//
// Traffic between zones costs far more than the CPU time that it takes to avoid it. These figures are for frames of 1000
// samples from node exporters with some 20,000 series, with both ends in one process on a 2 GHz Xeon
// (go test -run '^$' -bench Stream ./ingest/replication/stream):
//
//	                   bytes/sample        CPU ns/sample, both ends
//	                  plain  compact           plain  compact
//	in order           2.8     0.5               65     110
//	in random order    6.8     2.8              140     280
//
// A series takes 16 bytes at the sender and 20 at the receiver of every stream.
package stream
