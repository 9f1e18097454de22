// Package grouping names groups of pushed series, as a Pushgateway has them, and keeps which series each of them has.
//
//	PUT /metrics/job/backup/instance/db1 ──► Group {instance="db1", job="backup"} ──► List: labels that all have, and fingerprints
//
// The values, and the other labels, are in storage: a List says only which series go on. So it changes seldom, and is small enough
// for nodes to agree upon. docs/internals/formats/push.md draws its bytes, and those of the File that keeps the lists of a node by itself.
//
// A File may be used by any goroutine.
package grouping
