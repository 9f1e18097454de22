// Package compare asks Barograph and another server, the source, the same questions through the Prometheus query API, and
// reports where they differ. It is the command barograph compare.
//
// Samples are compared in three steps, each for less data than the one before:
//
//	a day      the metric names that either server has                           compare.go
//	a metric   the number and the sum of the samples of each series              totals.go
//	a series   its raw samples, if these totals differ                           batch.go, samples.go, windows.go
//
// Series are paired by their identity, which leaves out what a move is known to change in their labels (identity.go).
//
// The queries of rules and dashboards are evaluated at several instants (queries.go). If two results differ, the series that the
// query reads are compared as above. Only if nothing is wrong with those is the difference attributed to the evaluation.
// MetricsQL excuses it only while most points of the query stay close (metricsql.go).
//
// A difference is expected only if the responses show its cause. Whatever could not be compared is reported as unchecked, and
// fails the comparison.
//
// Memory depends neither on the number of series nor on the number of days. A response that exceeds maxResultBytes, or a limit of
// a server, is requested again in parts (divide.go), and findings are printed after each day.
package compare
