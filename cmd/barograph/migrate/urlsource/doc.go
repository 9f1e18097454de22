// Package urlsource reads the samples of a running server for `barograph import URL`: by remote read from Prometheus, Mimir or
// Cortex, by the export API from VictoriaMetrics, and by the chunk API from Barograph.
//
// # Whole responses
//
// A response counts only if HTTP marks its end, and that end falls between two frames or lines. Any other request is repeated. So
// the caller may get a sample more than once, but never a part of a frame.
//
// # Limits of the source
//
// A request asks for one selection of series in one window of time. If it exceeds a limit of the source, or keeps being cut off,
// the window is halved or the selection is divided (selection.go). The division is kept for the following days.
//
// # Barograph
//
// Its chunks have the downsampled windows and the deltas, which remote read cannot carry. They are requested in pages of shards
// (barograph.go). Remote read remains for a release without that API, and for an isolated node, which refuses it. Either way, the
// Source collects the coverage of the responses.
//
// # External labels
//
// Remote read adds a Prometheus server's external labels to each series that lacks them. They are removed again, unless the caller keeps them (external.go).
//
// A Source is not safe for concurrent use.
package urlsource
