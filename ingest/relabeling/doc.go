// Package relabeling applies receive_relabel_configs to the labels of a series. The rules are Prometheus' own; this package makes
// the usual ones cheap, says which rule has dropped a series, and notices two mistakes.
//
// A node relabels each series that it has not cached, and in a large cluster that is most of them, in every request. So consecutive
// rules that drop or keep by the metric name alone form one step, whose verdict for each name is remembered. Only other rules
// decode the labels.
//
// # Mistakes
//
// If rules make two series one, their samples are mixed. Rules.Merged has an example. It comes from a table of fixed size that has,
// for recent results, a hash of the series that they came from. So a merge may be missed, but is hardly ever reported wrongly.
//
// Rules.Dropped tells whether all series of a metric were dropped, for a warning about the rules that read it.
//
// Rules are safe for concurrent use, and a Scratch is not.
package relabeling
