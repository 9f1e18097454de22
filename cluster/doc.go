// Package cluster connects a node with the others of its cluster: it knows the members, which node holds which shard,
// and how to reach them. A Cluster combines the following packages. Its own decisions are made by pure functions
// (bootstrapNodes, decide).
//
//	gossip      members, and values that they publish        hints
//	consensus   the placement, replicated with Raft          decisions
//	rpc         requests between nodes; Raft uses it too
//	links       nodes that gossip, but fail to connect
//	placement   which node holds which shard
//
// # Creating a cluster
//
// A node without --cluster.join bootstraps its own cluster, with the first placement. A node that joins waits until the
// leader adds it: the leader sees the node in gossip, adds it to the Raft group (as a voter if one is needed), and gives
// it shards. With --cluster.bootstrap-expect=N, no cluster is created before N nodes know each other. Then the one with
// the smallest ID bootstraps it for all of them, so that no shard has to move.
//
//	start ── join ── N members, none of a cluster ── smallest ID? ── create the cluster
//	             └─ a member of a cluster ────────── wait ────────── the leader adds the node
//
// A node may have samples from before it belonged to a cluster. If it is the only such node among the N, it creates the
// cluster alone, and the others receive copies. Otherwise it is not added, and the log says what to do: queries would
// find its samples for some shards only, and the others would be deleted.
//
// Each cluster has a random cluster ID. If two clusters were created with the same name, they never merge: nodes with
// another cluster ID are refused, and both sides report it. In files, gossip keys and RPC names, the cluster ID has the
// name "region". Everywhere else, a region is the value of --cluster.region.
//
// # Decisions
//
// Every node checks the members whenever something has changed, and every second. Changes in gossip are coalesced for
// 5 ms per member, up to 250 ms, and for four times as long while gossip is delayed, as under overload. The Raft leader
// then proposes one step at a time: the next placement. A proposal is only accepted if it directly follows the present
// placement. So two leaders, or a leader and an operator, never undo each other's steps.
//
//	a living node is new, or has changed       Join, of all new nodes in one epoch
//	a node was dead for the hold time          Lose
//	the placement is from before forwarding    StartForwarding
//	former replicas have handed off hints      Release
//	the replication factor has changed         SetFactor
//	moves can start                            Next
//
// When a node has copied a replica, the node itself proposes that it is complete (Filled, by package move). Each node
// publishes by gossip which epoch it follows. Copies depend on that (Fenced): they may lack samples as long as a write
// with an older placement can still be acknowledged. Nodes also publish the progress of their copies (Filling), for the
// status page.
//
// Raft sends each placement to all nodes. Sometimes a node needs one at once, because another node uses it in a request
// or rejects an older one. Then it fetches the placement from that node (CatchUp), which is safe since only committed
// placements are used. Raft later applies the same placement without an effect.
//
// While gossip considers the leader dead, the other voters take turns to check their last contact with it (election.go). So they
// elect a new one soon after Raft's heartbeat timeout, but never before it. Proposals that wait for the dead leader end then too.
//
// If a connection is lost briefly, nothing changes before the hold time is over. A node that starts first asks another
// node for the placement (Wait), since its shards may have been moved. Without a quorum, or if no node answers, it
// continues with the saved placement, and only changes have to wait.
//
// # Files
//
//	node-id    the node's ID as text, created at the first start
//	placement  the placement that the node follows
//	newcomer   exists from an empty start until the node has its shards and its vote
//	recover    if it exists, the node replaces the Raft group at its next start (Recover)
//	raft/      the log and the snapshots of package consensus
//
// All methods of Cluster may be called concurrently, and Run only once.
package cluster
