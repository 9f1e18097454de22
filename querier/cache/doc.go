// Package cache caches results of range queries, step by step. When a client repeats a query a little later, as
// dashboards do, only the new steps are computed. A cached step has the value that computing it again would give: each
// entry knows at which state of the nodes' storages it was computed, and a step is dropped as soon as a sample that it
// depends on has changed.
//
//	Key: text, step, phase, lookback ...         Stamps: the view of the nodes, and the state of each that was read
//	  └─ Entry
//	       ├─ segment  steps 0-1439     ──► block: a column for each series, notes
//	       ├─ segment  steps 1440-1447  ──► block        (neighbours of similar length are joined)
//	       └─ segment  steps 1449-1449  ──► block
//
// Steps are numbered: step n of a key is at n*Step+Phase. An entry never changes. Each query derives a new one from it,
// which replaces it:
//
//	Get ─► ask the entry's nodes for their stamps, and for changes since the entry's stamps
//	    ─► Current: the entry without the steps that depend on changed times
//	    ─► Missing: the steps to compute now
//	    ─► With: the entry with the computed steps  ─► Put
//	           └► Matrix: all steps of the query
//
// A node's stamp is taken before its samples are read, so that the next query finds what changes meanwhile. Samples that
// arrive in order are changes of the newest times. So a step that was computed before all of its samples had arrived is
// computed again, and the cache needs no guess of how late samples are.
//
// # Which nodes are checked
//
// An entry has a stamp for each node that any of its steps were read from, whether that node was planned, hedged another
// or replaced it. Only these nodes are checked. Responses carry the stamp, so a query with nothing cached makes no
// extra calls.
//
// That is enough because a node that was read either receives each later write or has a gap. The whole entry is dropped
// when the view of the asking node changes, and also when a checked node's own gaps or placement change, which the
// asking node may not know yet.
//
// # Which samples a step depends on
//
// Analyse finds that in the expression: times relative to the step (ranges, lookback, offsets), and times that are the
// same for all steps (@). Some queries are never cached, since their steps also depend on where the query starts or
// ends: those with start(), end(), range(), step() or info(), with computed durations, and with a smoothed instant
// selector.
//
// # Memory
//
// A cache is limited in bytes, and evicts the least recently used entry first. One entry takes at most an eighth of it,
// and has at most twice as many steps as the longest query of its key. Successive entries share blocks.
//
// A Cache may be used concurrently. Everything else never changes once it is made, except by Entry.Drain.
package cache
