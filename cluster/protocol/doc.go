// Package protocol has the versions of the protocol between nodes, and records which of them a cluster uses.
//
// A version stands for everything that a node must understand: messages, Raft commands and files. A feature asks
// peers.Peers.AllSupport for its version before it writes anything that an earlier release could not read, or would apply
// differently. The answer comes from the cluster's version, which only ever increases, so a node that is down never turns a
// feature off.
//
//	versions from Recorded on   take effect when an upgrade is finalized (package upgrade), which commits the number to Raft
//	earlier versions            are inferred from the Raft states that exist (ProvenBy), since their releases recorded no number
//
// Each node caches the version in a file. The storage needs it before Raft is open, and it must outlive a recovery that resets
// a state. docs/formats/version.md describes the file and the command.
//
// All methods may be called concurrently.
package protocol
