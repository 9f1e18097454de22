// Package httpretry classifies the failures of HTTP requests, and repeats those that are temporary. It serves the commands, whose
// clients are in cmd/barograph/cli/apiclient, ingest/bulk and cluster/catalog.
//
// A client words its own errors, and marks them with WithStatus or Permanent. An error without a mark counts as a broken connection.
package httpretry
