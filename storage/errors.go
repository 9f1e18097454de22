package storage

import "errors"

// Errors that callers distinguish.
var (
	// ErrFull rejects a write because the disk is full or nearly full. It is temporary.
	ErrFull = errors.New("disk is full")
	// ErrFailed rejects every write after the log could not be written or synced: what is on disk is unknown until a restart
	// reads it.
	ErrFailed = errors.New("write-ahead log has failed")
	// ErrStalled rejects a write because the disk is too slow for the log. It is temporary.
	ErrStalled = errors.New("write-ahead log is stalled")
	// ErrClosed rejects calls after Close.
	ErrClosed = errors.New("storage is closed")
	// ErrLocked is returned by Open if another process uses the data directory.
	ErrLocked = errors.New("data directory is in use by another process")
)
