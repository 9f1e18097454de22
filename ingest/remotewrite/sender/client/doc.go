// Package client sends samples to one destination of remote_write. It parses the entry, computes the labels that a
// series has there, encodes requests of protocol 1.0 or 2.0, authenticates them, and retries them. The caller decides
// what to send and when; this package has no queue and starts no goroutines.
//
//	prometheus.yml ──Parse──> Config ──New──> Client
//	stored labels ──Prepare──> Series ─┐
//	                 samples ──────────┴─> Run ──Send──> one request, retried ──> Result
//
// # Responses
//
//	2xx                               written
//	400, 409, 413, 422                rejected: the samples are lost
//	5xx, 408, network error, timeout  retried until the context ends
//	429                               retried, unless retry_on_http_429 is false
//	3xx                               307 and 308 are followed; anything else is retried
//	other 4xx                         retried each minute, since they are not about the samples (docs/internals/decisions/0030)
//
// After 301, 302 or 303, an HTTP client continues with a GET without the body, and the 200 of a login page would pass for an
// acknowledgement.
//
// A receiver that only knows protocol 1.0 may answer a request of 2.0 with a 2xx that lacks the headers with the counts of
// written samples. That is a rejection, except for 202, with which a receiver queues a request. It is not retried, because a
// proxy may have removed the headers from the response of a receiver that did store the samples, which would then get the same
// request forever, and nothing newer.
//
// # Encoding
//
// A Series holds its labels as they appear in a message of 1.0, so encoding them is a copy. For 2.0 they are turned into
// references to the request's symbols. A run that alternates between floats and histograms becomes several time series
// in the message, because receivers apply all floats of a time series before its histograms.
//
// All methods of Client may be called concurrently, but a series must be in at most one call of Send at a time.
package client
