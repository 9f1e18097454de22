// Package diskfull provides a file system on which writes wait while the disk is full, instead of failing.
//
// Pebble can't continue after a failed write to its manifest or its log, and terminates the process. For a full disk that is
// too harsh, since there may soon be space again. The stores check for free space before they write, and keep a reserve for
// later writes, but other programs may fill the disk completely. An FS of this package retries writes until there is space,
// without repeating the bytes already written:
//
//	write 100 bytes ─> 60 written, no space ─> wait ─> no space ─> wait ─> 40 written: done
//
// This applies to creating, writing and renaming files, and to disk quotas too. Other errors are returned, and so are errors
// of links, which are only for tables that can be discarded, and of syncs, since after a failed sync the content of the disk
// is unknown. Reads never wait.
//
// # Markers
//
// Pebble creates a marker file that names its newest manifest, and syncs the directory only afterwards. After a power loss
// in between, the marker may exist without the manifest, and the store can't be opened. An FS syncs the directory before it
// creates a marker.
//
// An FS is safe for concurrent use.
package diskfull
