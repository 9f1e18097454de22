// Package stream implements both ends of the protocol that sends frames of samples to a replica. Each frame is sent once and
// answered once. Labels are sent once per stream; then a sample takes a few bytes.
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
// only those, with labels. The sender has the labels in memory anyway. Here they would take some hundred bytes for each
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
// list it as stopped in their own status, so that they can vouch for it to each other (see package cluster/gaps).
//
// # Epochs
//
// Each status has the epoch of the placement with which its node writes. A receiver that must not accept writes with such an
// old placement any more rejects the frames (Stale), even if the placement changed while they were being stored. If the
// epoch is newer than the receiver's own, it fetches the newer placement.
//
// # Messages
//
//	message    = kind u8 | body
//	hello      = kind 1 | version u8 (4)                         first, from the sender
//	welcome    = kind 2 | version u8 (4) | uvarint references    first, from the receiver: how many
//	             indexes it has room for
//	frames     = kind 3 | word | n × (uvarint seq | length u32 | frame)
//	             seq is 0 for a frame with definitions only, which is not answered
//	word       = flags u8 | uvarint epoch | [uvarint n | n × node 16 bytes]
//	             flags: 1 frames for the other node are in the outbox (ReceivedStatus.Behind), 2 goodbye, 4 the list of
//	             stopped nodes follows, 8 the frames of this message are hints (frame.Frame.Hint). The last three are
//	             sent only once all nodes support protocol version 7
//	frame      = uvarint length | rest | uvarint n × 2 + starts | times | [starts]
//	             | n × head u8 | n × ([index u32] | [value f64]) | 8 zeros
//	             with n = 0 it ends there
//	times,     = runs × (uvarint samples | varint: the time less the one before, from 0)
//	starts
//	             rest is empty, or all that is not a float sample, as package frame encodes it. The lowest bit of a
//	             head says that the value is there; else it is the series' last one on the stream. The others are a
//	             number: how far the index is from that of the sample before; -64 says that the index is there
//	acks       = kind 4 | n × ack
//	ack        = uvarint seq | 0                     taken
//	           | uvarint seq | 1 | uvarint n | n × (uvarint index less the one before | reason u8)
//	             taken but for these, counted as in frame.Rejected
//	           | uvarint seq | 2 | code u8 | uvarint length | text
//	             not taken
//	beat       = kind 5 | word | uvarint ms          from the sender: when it was sent, by its own clock
//	answer     = kind 6 | word | uvarint ms          as the beat says; there is none while the node that is asked has
//	             frames under way to the one who asks, or no stream for them
//
//	numbers are little endian
//
// Acks may come in any order. A message that can't be decoded breaks the stream.
//
// # Cost
//
// Between nodes CPU time matters more than bandwidth, so float samples are not compressed: see floats.go. Measured with
// frames of 1000 samples from node exporters with some 20,000 series, scraped at regular intervals, with both ends in one
// process and an in-memory connection (go test -run '^$' -bench Stream ./ingest/stream):
//
//	                  bytes/sample    processor, both ends
//	in order              2.9               25 ns/sample
//	in random order       6.8               33 ns/sample
//
// The format of the log, without compressed columns, took 0.8 bytes and 55 ns, and 1.9 bytes and 78 ns. Writing only the
// bytes in which a value differs from the last one took 2.7 bytes and 42 ns, and 6.7 bytes and 57 ns.
//
// A series takes 16 bytes at each end of every stream.
package stream
