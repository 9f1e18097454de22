package storage

import "errors"

// Errors that callers distinguish.
var (
	// ErrFull rejects a write because the disk is full or nearly full. It is temporary.
	ErrFull = errors.New("disk is full")
	// ErrClosed rejects calls after Close.
	ErrClosed = errors.New("storage is closed")
	// ErrLocked is returned by Open if another process uses the data directory.
	ErrLocked = errors.New("data directory is in use by another process")
)

// Errors of the log, which callers only report.
var (
	// errFailed rejects every write after the log could not be written or synced: what is on disk is unknown until a restart
	// reads it.
	errFailed = errors.New("write-ahead log has failed")
	// errStalled rejects a write because the disk is too slow for the log. It is temporary.
	errStalled = errors.New("write-ahead log is stalled")
)
