// Package consensus replicates named states on all nodes of a cluster with Raft. The Raft library is hashicorp/raft;
// this package gives it the node's own connections and a small store. The owner of a state defines what its commands
// do; for this package they are bytes.
//
//	Propose(state, command) ──┐                      any node
//	                          │ Options.Forward, when another leads
//	                          v
//	                   leader: raft.Apply ──> log of most voters, synced
//	                          │ committed
//	      ┌───────────────────┼───────────────────┐
//	      v                   v                   v
//	State.Apply         State.Apply         State.Apply       on every node, in the same order
//	      └─ result, to the proposer
//
// Open reads the disk, and Run takes part in the Raft group. After Open, without any other node, each state is as the
// node last knew it to be committed: the newest snapshot, and the log entries after it. While most voters are missing,
// the states can be read, and only proposals fail.
//
// All nodes must know the name of a state and the form of its commands (State.Reads). A proposal for an unknown state
// is rejected. If the log or a snapshot of another node has one, that node runs newer software, and this node leaves
// the group with ErrUnknownState: if it skipped the entry, its own snapshots would lack that state. So a release may
// only propose what all nodes of the cluster know already.
//
// A state that panics or returns an error halts the group on this node, which then behaves as if it had no quorum (see halt.go).
//
// # On disk
//
// One Pebble database in Options.Dir holds the log, Raft's own values and one snapshot; docs/internals/formats/consensus.md
// describes its rows. Everything is synced before Raft continues. A directory belongs to one node, and Open rejects
// another node's. Open also rejects a corrupt store. Pebble alone would not notice lost writes at the end of its log,
// so a second file counts the writes (see witness.go): a voter that has forgotten its vote could elect a second leader.
//
// When the disk is full, writes to the log wait for space (see stall.go). When a write fails for another reason,
// hashicorp/raft would panic. To prevent that, the goroutine that writes ends (runtime.Goexit), and Run stops the group
// and returns the error.
//
// # Servers
//
// Raft identifies servers by their node IDs. The address is looked up for each connection: in Options.Address (gossip),
// or else in Raft's configuration. So a node may change its address, and another node may get the old one.
//
// Voters chooses the voters, and SetServers changes the Raft configuration accordingly, one server at a time, so that
// most voters always answer. A new voter is first added as a non-voter, and promoted when it has the log. A leader that
// is to be demoted transfers the leadership, and the next leader continues.
//
// A voter compares only the logs when a candidate asks for its vote. It does not check whether the candidate is a
// voter: it may not have heard of the promotion yet. A voter without a log has lost it, and abstains: it could elect a node that
// lacks committed entries.
//
// When most voters are lost for good, Rebootstrap replaces the group by a new one, with one of the remaining nodes as its
// only voter. The new group and nodes of the old one do not talk to each other until those have discarded their Raft
// state: see bootstrap.go.
//
// # Who may call what
//
// All methods may be called concurrently, and Run only once. Only one goroutine at a time calls the methods of a State:
// first the one that calls Open, later Raft's. A State must not call the Group.
//
// Lock order: Group.bootstrapID, then Group.mu. Group.mu and layer.mu are only held briefly. store.writing is held while
// the log is written, store.snapshots while a snapshot replaces the previous one, and store.use (shared) while Pebble
// is used.
package consensus
