// Package deltas defines what PromQL computes from series of deltas (series.Labels.IsDelta), for both engines.
//
//	increase   the sum of the points in the range, without extrapolation
//	rate       that sum divided by the range
//	irate      the last point divided by its own interval
//
// Every other expression sees the points as they were sent, and gets an info. estimate.Filler.Deltas prepares the samples for
// these functions, and Call computes them.
//
// A range counts whole points, so increase and rate are far off if it is short and no multiple of their interval. Both engines
// find that out with a RangeCheck, and MergeRangeInfos leaves one info for the whole query.
//
// # Prometheus' engine
//
// The label that marks deltas must be dropped wherever the metric name is, and ignored in vector matching. The engine does that
// for a fixed list of labels. So the mark travels through it inside one of them, __unit__, after a byte that no stored label
// can have (Hide), and is restored in the result (Reveal). The engine looks up its functions in a global table, where this
// package wraps the three above. They change only for series with a hidden mark. Follow adapts the few other functions that would
// notice where the mark is (calls.go).
package deltas
