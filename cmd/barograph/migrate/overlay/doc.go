// Package overlay opens a data directory without changing it, such as a backup, even on a read-only volume.
//
//	reads ───> memory ──(not there)──> the disk below
//	writes ──> memory
//
// New and changed files exist only in memory, until the process ends. Removed files are only hidden. Opening a store
// writes little: a few megabytes of lists and logs. The package does not suit a store that is written to.
package overlay
