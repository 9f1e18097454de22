// Package eval evaluates most expressions that dashboards use, over columns of samples: functions of a range or of the
// current value of each series, functions and operations on single values, operations between series, subqueries,
// aggregations, and any combination of these.
//
//	sum by (job) (abs(rate(requests_total{code="500"}[5m])))
//	  │            │    │           └ selector: reads these series
//	  │            │    └ kernel: a column of samples in, one value for each step out
//	  │            └ mapping: a value in, a value out
//	  └ partial.Column: values of the series of a group in, one result for each step out
//
// The series are divided between all cores, those of a group together, so that few groups have to be merged. Each chunk
// is decoded once, into columns that the next series reuses.
//
// In place of a selector, an expression may have inner expressions: the two sides of an operation between series, or
// the inside of a subquery, which is evaluated at its own steps. The caller evaluates the expressions that Expr.Inner
// returns first, and passes their results to Expr.Over.
//
// # Computing on several nodes
//
// If each value depends on a single series until it is aggregated (see divide.go), several nodes can compute an
// expression, each over its own series. Expr.Request returns its encoding. The other nodes call Decode and Expr.Part,
// and package partial encodes their results. Expr.Finish merges these. The result is the same as that of all series
// together, or ErrFallback.
//
// # Same results as Prometheus' engine
//
// Results are bit for bit those of Prometheus' engine, with two exceptions, both in the last bits. Sums on several
// cores are added in another order. And sums over windows are the exact sum, rounded, where the engine may be off by a
// last bit. If the order of adding would change more than that, one core evaluates each group.
//
// Series with native histograms are read sample by sample, as the engine does, and passed to the engine's own
// functions. Only their sums are computed here.
//
// Functions of downsampled floats are computed from their windows (downsampled.go). Instant selectors and downsampled
// histograms read the samples of package estimate. A result that may differ from that of raw samples gets an info.
//
// Deltas have functions of their own (deltas.go), which package deltas defines.
//
// The rest is left to the engine. Some expressions are never matched: sets (and, or, unless), sorting, absent and
// absent_over_time, labels that replace others, @ on a subquery, and arguments that depend on series. Others end with
// ErrFallback, depending on their series:
//
//   - start timestamps, where they matter;
//   - with delayed name removal, no windows of old days, in everything but aggregations of a selector;
//   - histograms in overlapping chunks, or in an expression that does more than aggregate them;
//   - series that differ only in a name that a function drops;
//   - operations between series that are not unique over all steps;
//   - sums beyond the range of floats.
package eval
