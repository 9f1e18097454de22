// Package problems lists the problems of a node and its cluster, each with a way to fix it. The API, the web page and
// `barograph cluster status` all show this list.
//
//	metrics, events ──> health conditions of each node ──gossip──> Known ──> List ──> Steady ──> API, page, command, Gauge, log
//	                    members, shards, clocks ─────────────────────^
//
// List is a pure function of plain values. Each kind of problem has an ID that stays the same from version to version, and is
// described in docs/reference/problems.md. A node publishes the problems that only it can detect as health conditions (detect.go). The
// node that is asked turns conditions into sentences, so that all sentences in a list come from one version. It also applies
// its own barograph.problems.mute.
//
// Monitor is the shell around these functions. It reads the parts of a running node, keeps the list up to date, publishes the
// node's health, and serves the status URLs. It reads metrics through Registry, and only those in watchedMetrics. Its methods
// may be called concurrently, Run and PublishHealth only once.
package problems
