// Package eval evaluates most of PromQL over columns of samples. It plans an expression as a tree of nodes (Expr), in
// which the result of any node can be an operand of any other:
//
//	sum by (node) (8 * rate(bytes_total[5m]) * on (pod) group_left (node) topk by (pod) (1, max by (pod, node) (pod_info)))
//
//	join * | sum
//	├─ select | rate | *
//	└─ topk
//	   └─ select | max
//
// A node begins with an operator, which produces series. Each operator is in a file with the method that plans it:
//
//	scan            a selector, with a function of its range or of its current value    scan.go
//	subquery        a function of a range of its operand's values                        subquery.go
//	join            arithmetic or a comparison between two operands                      join.go
//	setOperation    and, or, unless                                                      set.go
//	bucketFunction  histogram_quantile and histogram_fraction                            buckets.go
//	absence         absent_over_time                                                     absent.go
//	passThrough     the series of its operand, for whatever follows an aggregation       operator.go
//	vector          the function vector, and dates without an argument                   operator.go
//	scalarOf        the function scalar                                                  scalar.go
//
// Stages that need only one series at a time are a part of the same node, so that their inputs are never stored:
// functions of a value (mapping.go), label_replace and label_join (relabel.go), and finally an aggregation.
//
// The caller walks the tree, since it decides where each node runs. It evaluates a scan with Expr.Run, and any other
// node with Expr.Over, from the results of Expr.Operands. A run (run.go) first lists the labels of all series, and finds
// their groups (listing.go) and duplicates. Then it divides the series between all cores, those of a group together, so that few
// groups have to be merged (worker.go). Each chunk is decoded once, into columns that the next series reuses. A series
// is evaluated and stored only at the steps at which it lives (spans.go).
//
// A value is a float or a native histogram. Mappings, joins with floats, set operations, sums and the functions of histograms take both.
//
// A run whose context has ended always fails (run.work). An operator therefore need not report that it has stopped early. The context
// is checked before each series, and within a series by the functions whose time depends on the length of their windows or the width of
// histograms (partial.Pace).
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
// Rates and increases of native histograms are computed from columns (histogramrates.go). For other functions, and for series
// that change their kind or resolution, histograms are read sample by sample and passed to the engine's own functions.
//
// Functions of downsampled floats are computed from their windows (downsampled.go, trend.go), and rates of downsampled
// histograms from the kept ones (thinnedrates.go). Instant selectors and other functions of histograms read the samples of package
// estimate. A result that may differ from that of raw samples gets an info.
//
// A single step over a long window takes most of its floats as cached summaries from the store (summarized.go). Anchored and smoothed
// ranges of floats have a kernel of their own (extended.go).
//
// Deltas have functions of their own (deltas.go), which package deltas defines.
//
// The rest is left to the engine. Some expressions are never planned: sorting, info, absent, @ on a
// subquery, and arguments that depend on series. The parts within them are, also in a subquery (nesting.go). Others end with
// ErrFallback, depending on their series, and the engine then goes on from the results of their operands:
//
//   - start timestamps, where they matter;
//   - with delayed name removal, no windows of old days, in everything but aggregations of a selector;
//   - histograms in overlapping chunks, as the samples of a subquery, or in an operation other than scaling;
//   - series with the same labels, or the same key in a join, at the same step, which is mostly an error;
//   - buckets without a valid le label;
//   - anchored and smoothed ranges of histograms, deltas or windows;
//   - sums beyond the range of floats, and summarized sums in which values of very different sizes cancel each other out.
package eval
