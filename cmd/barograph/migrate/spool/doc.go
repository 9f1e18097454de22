// Package spool distributes records into buckets when they may not all fit in memory. It is the first half of an
// external sort: the caller chooses the bucket by the top bits of a key, and later sorts one bucket at a time.
//
// Records stay in memory up to a limit. Beyond it, all buckets are appended to one temporary file. The file is unlinked
// as soon as it is created, so nothing is left behind if the process is killed.
package spool
