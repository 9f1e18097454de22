// Package rpc sends requests between nodes. It knows the names of methods, and nothing of the contents of messages.
//
// A Transport is both client and server. It serves the methods that have a Handler, and opens streams to other nodes. A
// stream is one request: any number of messages in each direction, and a status. Streams to the same peer and of the
// same class share one connection, a link. It is dialled when it is first needed, and closed when it has been idle.
//
//	Open(peer A, "leaf.Select") ─┐
//	Open(peer A, "leaf.Labels") ─┴─ link (Interactive) ══ TCP ══ accept ─┬─ Handler
//	Call(peer A, "move.Copy") ───── link (Bulk)        ══ TCP ══ accept  └─ Handler
//	Raw("raft") dial ──────────────────────────────────── TCP ══ accept ─── Raw("raft") listener
//
// Each class has its own connection, so that large messages do not delay urgent ones. A link only carries requests of
// the node that dialled it; the other node dials its own. A raw connection is passed to its user after the handshake.
//
// # Bytes
//
// Each connection begins with a handshake. docs/internals/formats/rpc.md describes all messages:
//
//	hello   = | magic "barorpc\n" | length u16 | lowest u8 | highest u8 | purpose u8 | to 16 bytes | identity | text kind | window u32 |
//	answer  = | magic "barorpc\n" | length u16 | refusal u8 = 0 | version u8 | identity | window u32 |
//	        | | magic "barorpc\n" | length u16 | refusal u8 > 0 | words |
//
//	frame   = | kind u8 | stream u64 | length u32 | crc u32 | body |
//
//	dials:    open  part* last  ...  end                      cancel   credit  ping  pong
//	accepts:        part* last  ...       status (ends it)             credit  ping  pong  bye
//
// All of it may be encrypted with TLS (see secure.go); then both sides need certificates. Each frame also has a
// checksum, so that messages need none: TCP's own has only 16 bits.
//
// A message is split into parts of up to 64 KiB, so that the streams of a link take turns. A stream may only send as
// many bytes as the other node has given it credit for, and receiving messages gives credit back. So a slow receiver
// only delays its own stream, and the reader of a link never blocks. A peer can make a node buffer at most one window
// per stream. The buffers of served streams and the requests of Unary handlers come from a pool.
//
// # Writing
//
// A sender appends its frames to the link's buffer. If no other goroutine is writing, it writes the buffer itself, with
// one system call and without a switch to another goroutine. Otherwise the other goroutine writes these frames too. The
// reader never writes; the link's writer does that for it.
//
// # Ends
//
// Every stream guarantees, whatever happens to nodes and connections:
//
//   - io.EOF from Recv means that the other side has finished normally and all its messages were received.
//   - Any other error is an *Error. After a lost connection it is Unavailable, and an error of a handler has the same code and text
//     as on its own node.
//   - A stream ends when its context is done, and then the context of its handler is done too. Both have the same deadline.
//
// If a peer sends nothing, or reads nothing, for KeepAlive, it is considered dead, and its link and all streams end. A
// link without streams is only checked after 20 s of silence, so that it costs next to nothing. While nodes are slow, as
// under overload, Options.Allowance extends KeepAlive and the time for a handshake.
// After a failed dial, calls to the peer return Unavailable at once until the next attempt is due. A node that shuts
// down sends bye to the nodes that have dialled it: it answers the requests that have arrived, ends idle streams with
// Unavailable, and accepts no new ones. It closes a link without streams itself if the peer stays silent for about 1 s.
//
// All methods of a Transport may be called concurrently, but Handle and Raw only before Run. A stream may be used by
// one sender and one receiver at the same time.
//
// Lock order: pool.mu, link.mu, stream.mu, link.out. While one of the first three is held, nothing is written and
// nothing blocks.
package rpc
