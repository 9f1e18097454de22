// Package horizon tracks the samples that replicas lack for good, so that queries never read such a replica as if it were whole.
// Package gaps is about samples that will still arrive.
//
// # Horizons
//
// Each node applies its retention by itself, so the replicas of a shard may begin at different times. A node's horizon is the time
// before which it is not whole. It moves forward when the node drops a part, or skips older samples because of its retention. A
// replica that is copied inherits the horizon of its sources.
//
//	         oldest sample in the cluster
//	         v
//	node a   ·············|################     a query reads b or c before a's horizon,
//	node b   ······|#######################     and warns where no replica is left
//	node c   ##############################
//
// Nodes publish their horizons and their oldest samples by gossip. A node saves and publishes a horizon some seconds before it
// drops anything (MayDrop). A horizon is forgotten when no node has an older sample, so nodes with the same retention normally
// have none, and samples that are restored later count as whole.
//
// # Losses
//
// A node that is removed may have had the last copy of some samples. Each node notices that in the placement, and the nodes merge
// what they have noticed by gossip. Queries for earlier times warn until an operator acknowledges the loss, or the retention has
// passed it.
//
// None of this is in Raft, so it works without a quorum and before an upgrade is finalized. docs/internals/formats/horizon.md describes
// the file and the gossip entry. All methods may be called concurrently.
package horizon
