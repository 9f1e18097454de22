// Package protocol has the versions of the protocol between nodes, and records which of them a cluster uses.
//
// A version stands for everything that a node must understand: messages, Raft commands and files. Only two are ever in use: Current,
// and Oldest, which is that of the previous release. A new feature asks peers.Peers.AllSupport for its version before it writes
// anything that the previous release could not read, or would apply differently. The answer comes from the cluster's version, which
// increases when an upgrade is finalized (package upgrade), and never decreases. So a node that is down never turns a feature off.
//
// Each node caches the version in a file. The storage needs it before Raft is open, and it must outlive a recovery that resets
// a state. docs/internals/formats/version.md describes the file and the command.
//
// All methods may be called concurrently.
package protocol
