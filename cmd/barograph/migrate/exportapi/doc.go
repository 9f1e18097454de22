// Package exportapi has what the clients of /api/v1/export/chunks share: barograph export, and barograph import with a URL.
//
// A response is one bundle, so a client requests the series of a time range in pages. A page is a range of the api.MaxExportShards
// smallest shards, and a Pager finds out how many of them fit.
package exportapi
