// Package problems lists the problems of a node and its cluster, each with a way to fix it. The API, the web page and
// `barograph cluster status` all show this list.
//
//	Sources ──detect──> health conditions of each node ──gossip──> Known ──> List ──> Steady ──> API, page, command, Gauge, log
//	                    members, shards, clocks ─────────────────────^
//
// # Kinds
//
// Each kind of problem has an ID that stays the same from version to version, and is described in docs/reference/problems.md. It is
// declared in the file of its subject, such as disk.go or sites.go, in one of two ways (see kinds.go):
//
//   - A kind is found by the node that makes the list, in what it knows about the cluster.
//   - A condition is detected by the affected node, which publishes it with a typed payload. The node that makes the list turns
//     payloads into sentences, so that all sentences in a list come from one version.
//
// To add one, declare it, and give it its rank in the variable kinds and in the manual. The encoding and the position of a
// condition are part of the protocol between nodes, and testdata/v1/conditions.txt pins them.
//
// # The Monitor
//
// List is a pure function of plain values, and Monitor is the shell around it. The Monitor reads the components of a running node
// through the interfaces in options.go, applies barograph.problems.mute, publishes the node's health, and serves the status URLs.
// Its methods may be called concurrently, Run and PublishHealth only once.
package problems
