// Package nativecases generates series of native histograms and queries of them, for tests that compare two ways of evaluating these.
//
// The series have everything that a shortcut could get wrong: counter resets that show only in one bucket, or only in the first sample
// of a chunk; buckets that come and go; stale markers; NaN sums; changes of the schema, the zero threshold and the custom bounds; gauges
// and deltas; and floats among the histograms.
package nativecases
