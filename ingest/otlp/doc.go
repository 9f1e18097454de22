// Package otlp receives metrics by OTLP over HTTP and gRPC (grpc.go), and translates their names as Prometheus does.
//
//	body ─► decoder ─► Batch ─► ingest.Appender ─► Answer
//	          ▲  │
//	  JSON ───┘  └─ AppendPairs ─► Translation: labels, of series that are not known yet
//
// The decoder is written by hand, like that of remote write. It reads the message in place and creates no labels: the key of
// a series is a hash over the bytes of its resource, scope, metric and attributes, with a secret that changes with the
// settings. Only if the Writer does not know a key, names are translated (github.com/prometheus/otlptranslator) and labels
// are built. A JSON body is first converted to protobuf.
//
// # Translation of metrics
//
//	gauge, sum                one series for each data point
//	histogram                 a classic one: _bucket, _sum, _count; or a native one with custom buckets
//	exponential histogram     a native histogram
//	summary                   one series for each quantile, _sum, _count
//	resource                  job, instance, and target_info with the other attributes
//
// The result is the same as that of Prometheus' storage/remote/otlptranslator; package reference, a module of its own,
// compares both with random metrics. There are four differences: metrics that can't be translated are rejected, and the
// rest of the request is stored; a data point without a value is rejected, not stored as 0; an exemplar belongs to the bucket of
// its value, regardless of the order; target_info does not extend back to a data point without a timestamp.
// Two rules are those of Prometheus 3.17, which the reference does not have yet: an exponential histogram keeps its zero threshold,
// and with keep_identifying_resource_attributes, a resource has a target_info even if it has no other attributes.
//
// Deltas are stored as they come, with the label series.TemporalityLabel. Only those of one request are added up, so
// a retry never counts twice.
//
// Data points are accepted out of order, so a sender gets no error if several processes write one series. The handler logs a
// warning instead, when the start time of a series alternates (overlap.go), or a delta overwrites one of another request
// (collisions.go). The latter is also in the response. It is the only check that builds labels of its own, and it caches their hashes.
//
// # Answers
//
// 200 if anything is stored, with the number of rejected data points and the reasons; 400 if everything is rejected
// permanently; 429 and 503 with Retry-After if the sender should retry. The response has the format of the request.
package otlp
