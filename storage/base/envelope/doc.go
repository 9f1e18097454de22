// Package envelope builds and writes the JSON object that wraps the responses of the HTTP API, in the format of Prometheus:
//
//	{"status":"success","data":…,"warnings":[…]}
//	{"status":"error","errorType":"bad_data","error":"…"}
//
// New endpoints use Respond and Refuse. Some endpoints were released with the fields in another order, which Sorted and DataLast
// keep for clients that compare the text. The query API does not use this package, because it streams its results.
//
// The package has no dependencies and lives under storage so that every other package may import it.
package envelope
