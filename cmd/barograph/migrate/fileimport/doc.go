// Package fileimport implements `barograph import FILE`.
//
//	text ──> filter ──> upload ──────────────────────────────> /api/v1/import/prometheus
//	           └──> dirimport.TextSamples ──> chunks, afterwards ──> ingest/bulk
//
// A text in the Prometheus format or in OpenMetrics is uploaded in one request, or in parts if a proxy refuses that (upload.go). On
// the way, its samples are collected and later sent as chunks (chunks.go). Old samples are sent only that way, which is cheaper. For
// the others, the response to the chunks says whether the server has kept values of its own instead.
//
// A file with the response of a Pushgateway's /api/v1/metrics is not uploaded. Its groups are pushed one by one (pushgateway.go).
package fileimport
