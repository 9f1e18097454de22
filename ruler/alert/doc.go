// Package alert computes the state of alerts: from the result of a rule's expression at a timestamp and the previous alerts
// it derives the current ones. It is pure: no clock, no I/O.
//
//	vector ──Expand──► Found: labels, annotations, value
//	                     │
//	alerts before ───► Step ───► alerts after ──► Samples: ALERTS, ALERTS_FOR_STATE
//	                     │
//	                    Due ───► those to be sent now
//
// The states are Prometheus':
//
//	            found                for is over               not found, nor kept firing
//	(nothing) ────────► pending ────────────────────► firing ────────────────────────────► inactive
//	     ▲                 │ not found                   ▲                                    │    │
//	     ├─────────────────┘                             └── found, for is 0 ── pending ◄─────┘    │
//	     └──────────────────────────────────────────────────── resolved 15 minutes ago ◄───────────┘
//
// An Alert is immutable: Step and Due return a new one if anything differs and the same pointer otherwise, so that comparing
// pointers finds changes.
//
// # Templates
//
// Templates come from users, so each is rewritten (guard.go) to report to a meter, which limits its steps, its nesting, its
// output and the size of each value. Functions that can multiply their arguments estimate their result before they allocate
// it (funcs.go). A template that exceeds a limit is replaced by its error. The working memory of templates and all their
// results count in one Memory for each evaluation or backtest.
package alert
