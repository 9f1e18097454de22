// Package textimport imports samples in the Prometheus text format 0.0.4 or OpenMetrics 1.0, as a body of any length: POST
// /api/v1/import/prometheus.
//
// The body is read in pieces of complete lines. Each piece is parsed and written in batches before the next is read, so that
// memory does not grow with the body. As in the other protocols, labels of known series are not parsed: the text from the
// metric name to the closing brace is hashed.
//
// Lines are independent. One that can't be parsed is rejected and reported with its number; the others are stored. Beyond
// the specifications:
//
//   - A sample without a timestamp gets the time at which the request began.
//   - extra_label=name=value in the query string, any number of times, adds a label to every series,
//     in place of one it may have.
//   - A line ends at a line feed, also between quotes, and a carriage return before it is ignored.
//   - If the request does not declare the compression or the format of the body, they are detected (format.go). The body may
//     be in UTF-16, or begin with a byte-order mark.
//   - Timestamps in the unit of the other format are rejected instead of being stored in 1970.
//   - The values of le and quantile are normalised under TYPE histogram and summary, as a scrape does.
//
// The response is JSON with the counts of written items, and of rejected ones by reason.
//
// `barograph import` uses the same parser to send the samples of a text as chunks, and to take the old ones out of it (filter.go).
package textimport
