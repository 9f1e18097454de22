// Package backfill evaluates recording rules over the past, with the queries of a running server.
//
//	time ──────────────────────────────────────────────►
//	      │ window 1               │ window 2     ...
//	      │ rule 1: query, write   │ rule 1
//	      │ rule 2: query, write   │ rule 2
//
// All rules are evaluated for one window before the next. So each rule finds the results of earlier rules, and all
// results of earlier windows. It does not find what the rule itself or later rules write within the window: see inOrder.
//
// Stored results look complete for ever, so a result that may lack samples ends the backfill before it is written.
// A backfill removes nothing, so after each window it looks for earlier results that the rules no longer yield.
//
// A Store sends the results by remote write, or as chunks if the server would relabel or silently expire them.
package backfill
