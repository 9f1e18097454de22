// Package recovery replaces a Raft group that can't go on: most of its voters are lost for good, one of its states fails on every
// node, or the nodes have lost their logs.
//
//	cluster recover ──> Request.Save ──> restart ──> Perform ──> a new group, with this node as its only voter
//
// The group is replaced at the next start, before anything reads the states. As the new leader, the node then adds the others,
// which discard their Raft state (see package consensus). No sample is touched.
//
// The request is the file recover in the data directory. It has one line, whose last two fields are optional:
//
//	2026-01-02T03:04:05Z 10.0.0.1:11014 reset=usage deleted=7
package recovery
