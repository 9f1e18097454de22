// Package problems lists the problems of a node and its cluster, each with a way to fix it. The API, the web page and `barograph cluster status`
// all show this list.
//
//	metrics, events ──> signs of each node ──gossip──> Known ──> List ──> Steady ──> API, page, command, Gauge
//	                    members, shards, clocks ─────────^
//
// List is a pure function of plain values. Each kind of problem has an ID that stays the same from version to version, and is described in
// docs/operating.md. A node reports problems that only it can detect as signs. The node that is asked turns signs into sentences, so that all
// sentences in a list come from one version.
package problems
