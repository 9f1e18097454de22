// Package usage finds the metrics that nobody reads.
//
//	query ──► Counter.Record ──► this node's table ──every few minutes──► State, through Raft
//	                                     │                                  │
//	rules, dashboards, remote write ─────┴───────────► Reporter ◄───────────┘
//	series by metric and by scrape job ──────────────►    │
//	                                                      └──► Report, with rules that drop what is unused
//
// Selectors are counted when a query arrives, so it makes no difference whether it is cached or matches nothing. They are counted
// by the scope of their user. The queries of this cluster's rules are not counted: the report reads the rules themselves.
//
// # Doubt
//
// A metric is called unused only if nothing can have read it. A selector without a name is kept as a pattern, and the report looks
// up which metrics it matches. When a table is full, the oldest entries of its largest scope become one pattern that matches the
// whole scope, so a limit costs knowledge, but never gives a wrong answer. For the same reason nothing is unused while a node does
// not count, or does not respond, nor before queries have been counted for a day or for the whole window of the report.
//
// A node that crashes loses what it has counted since its last commit. It commits within a minute if that is news: a metric that
// had not been queried for an hour.
//
// Counter.Run may be called once. All other methods may be called concurrently.
package usage
