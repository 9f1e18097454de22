// Package fanout runs a plan: it asks each node for its part, several at a time, and decides in one place what happens
// if a part has no answer.
//
// A node is a leaf.Node; this node is asked by a plain call. There may be several attempts at a part. The first is to
// ask the node that the plan names:
//
//	ask the part's node ──► it answers ─────────► done
//	      │      └────────► it fails ───────────► ask other nodes (Plan.Instead)
//	      └───────────────► it is slow ─────────► ask other nodes as well (a hedge); the first answer
//	                                              wins, and the other request is cancelled
//
// A node is slow if it takes longer than 95 % of the latest requests of that kind, within bounds. The time for which a
// request waits for its turn does not count. Nodes that replace a failed one are hedged in the same way. A set of series has answered when its first series arrive. If the node fails
// later, other nodes continue after the last series that was returned.
//
// A partial result of an aggregation needs all samples of a series on one node. If only several nodes together could
// replace the one that failed or does not respond, the question ends with ErrDivided, and the caller fetches series
// instead.
//
// If the plan already knows that a shard needs several replicas, it delegates the part to one of them, which merges the
// series and returns a partial result. Such a part gets one attempt. If that fails, or is slow although one of its
// nodes is not needed, Partial returns the part's sources, and the caller fetches their series.
//
// For the result cache, Track records the nodes whose answers were used, with the stamps that came with them.
//
// Every part ends with one Outcome, and settle looks at all of them. If samples are missing, the reader's policy decides
// whether the request fails, or its coverage names them (package storage/coverage). An error that the request itself
// causes, such as a limit, always fails it, and no other node is asked.
package fanout
