// Package querylog writes global.query_log_file: one line of JSON for each PromQL query, in Prometheus' format, with the user.
//
//	queries ─> Log.Add ─> buffer in memory ─> one goroutine opens, reopens and writes the file
//
// Neither a query nor a reload ever waits for the file. If it cannot be written, or the buffer is full, lines are dropped and
// counted, and Log.Err says why.
//
// All methods may be called concurrently.
package querylog
