// Package gossip finds the nodes of the cluster, notices which are alive, and distributes small values that each node
// publishes. It uses hashicorp/memberlist (SWIM with Lifeguard).
//
//	Publish ──> entries ──> packets ──────────┐
//	              ^  └──> streams, if large ──┤         Members, Entries: what is known here
//	              └────── exchange of states <┴─ peers  Changed: something of it is new
//	                      │
//	                   members <── probes, rumours
//	Join ──> round: who should be here and is not? ──> exchange of states
//
// Gossip is used for liveness and hints only. Decisions are made with Raft: an entry only has the number of the placement
// that a node uses, and the placement itself is fetched by RPC.
//
// # Members
//
// A node is identified by the ID in its data directory. Its address may change. Other nodes accept the new address once
// they know that the node at the old one is dead; until then the node asks again. All packets and streams carry the
// name of the cluster as memberlist's label, and the metadata has the cluster's ID (strangers.go). So two clusters never
// merge, whatever their nodes are told to join. There may be 4096 members.
//
// A member is alive, dead or left. memberlist forgets dead nodes after half a minute. This package remembers them for a
// day ([Options.ForgetDead]), and nodes that left for an hour. memberlist does not tell whether a node has left or
// died, and its messages may arrive in any order. So a node that leaves publishes the entry "gossip/leaving", whose
// value identifies the present run of the node.
//
// # Joining
//
// A node exchanges states with addresses at which it knows no living member: those to join, whose names are resolved
// each time, and those of dead members. While it is alone it does so after 1 s, 2 s, 4 s, and up to every 15 s; later
// every 15 s, with 3 random ones of these addresses. So a node may start before those that it joins. And the parts of a
// cluster that was split merge again when they can: through the addresses to join after any time, and through those of
// dead members within a day.
//
// A node that restarts at the same address also contacts the nodes that it remembers ([Options.Remembered]), so it needs
// no DNS. It first verifies the ID of each ([Options.Verify]), since the address may have passed to another cluster.
//
// # Two nodes with the same ID
//
// When a node joins, the others answer with the address at which they know it. If that is another address, there may be
// a second node with the same ID, or the others have not noticed yet that this node has moved. So the node sends a ping
// to that address; memberlist only answers pings with its own name. If there is an answer, or if the others still
// report that address after 30 s, there are two nodes. The one that started later, or the one with the higher address
// if they started at the same time, stops with [ErrSameIdentity]. Both nodes come to the same conclusion, and the other
// one logs it.
//
// # Entries
//
// The gossip state consists of entries, which the names of the metrics call facts.
//
// An entry is a value that a node publishes under a key. Each node keeps the latest version of every entry, and passes new
// ones on: in packets if they fit (1 KiB), and otherwise in streams to 3 random members. Every 15 s it also exchanges
// all entries with a random node, so that finally every node has every entry.
//
// The first version is the time in microseconds, and each later one is higher. So the versions of a restarted node are
// higher than those that the others remember. If its clock went back, the node notices: when it receives a version of
// its own entry that it did not publish, it publishes its own value with a higher version. Entries from before the restart
// remain until the node publishes their keys again; to delete one, it publishes an empty value. The entries of a dead
// node are kept as long as the member is, and those of a node that left are deleted at once. A node that joins later
// receives the entries of dead nodes from the others, and keeps them as long, for up to 64 nodes. It does not pass these
// on, or they would never be forgotten.
//
// A node may publish 32 entries, with 64 KiB of keys and values. An exchange has up to 8 MiB of entries: the node's own,
// and a random selection of the others if not all fit.
//
// # Noticing a death
//
// Each node probes one other node every 300 ms, in a random order that changes after each round. With n nodes, n-1 may
// notice a death. With 10 nodes, the first of them does so within 6 intervals in all but 1 of 10,000 cases:
//
//	until the first probe            ≤ 6 × 300 ms   1.8 s
//	no answer, direct or by others       300 ms     0.3 s
//	suspicion: 4 × interval × log10(max(n, 10))     1.2 s (2.4 s with 100 nodes)
//	the rumour reaches all               some       0.3 s
//	                                                3.6 s (4.8 s with 100 nodes)
//
// In a test with 400 deaths among 10 nodes, all others knew of half of the deaths within 1.8 s, of 99 % within 2.7 s,
// and of the last one after 3.3 s (go test -run 'TestDeath/^10$' -count 400 -v ./cluster/gossip). A living node that is
// suspected has the time of the suspicion to object. Each node sends news every 100 ms, to 8 × log10(n) others. With
// half of that, an objection was lost on some node in one of ten minutes. With delays of 100±30 ms each way and 3 % of
// the packets lost, no living node is considered dead (TestNoFalseDeaths).
//
// If each of 10 idle nodes publishes an entry of 1.3 KB and one of 100 bytes, each sends 1.4 KB/s, including headers of
// IP, UDP and TCP (go test -run TestIdleTraffic -v ./cluster/gossip). With another entry of 100 bytes each that changes
// every 10 s, as it does while shards move, it is 3.8 KB/s.
//
// # Overload
//
// Nodes that are starved of CPU answer late. Each false suspicion and its refutation are then gossiped to all nodes, which
// starves them more. memberlist's Lifeguard stretches the probes of a node that has trouble, but shortens them again with
// each success, so many probes keep failing.
//
// memberlist's settings can't change while it runs. But before it suspects a node, it waits for a last ping over TCP, and
// the transport extends the timeout of that (extension.go):
//
//	  40 ms for each member above 12, up to 2 s
//	+ 3 × the longest recent delay, of this node's own gossip or of another node's answer
//	+ 0.5 s for each recent false death of any member, except the first two
//
// The last two parts halve every 15 s, and the sum is at most 10 s. A small, healthy cluster has no extension. It never
// delays the detection of a process that has crashed, since its host refuses the connection. Lifeguard's longer timeout
// for unconfirmed suspicions stays off, because it would delay the detection of deaths in healthy clusters too.
//
// # Bytes
//
// memberlist defines its own messages. This package adds the following, which docs/internals/formats/gossip.md describes too:
//
//	metadata = | version u8 = 1 | protocol u8 | lowest u8 | uvarint weight | uvarint started, Unix ms |
//	           | rpc address | name | zone | region | software | [cluster ID 16 bytes] | what later versions add |
//	entries  = | version u8 = 1 | entry... |
//	entry    = | node 16 bytes | uvarint version | text key | uvarint length | value |
//	text     = | uvarint length | bytes |     and so are the five of the metadata
//
// # Concurrency
//
// All methods of Pool may be called concurrently, also before Run and after it. Lock order: Pool.life, memberlist's
// locks, the lock of the queue of entries, Pool.mu, and then extension.mu or transport.mu.
// While Pool.mu is held, only the logger is called. After Run has
// returned, probes of memberlist may wait for an answer for up to 2.4 s more; they share nothing with other code.
package gossip
