// Package changes records which sample times of a store have changed since any moment of its life, in little memory. Caches
// of query results use a Log for invalidation. Backups, standbys and outgoing remote write follow a Journal.
//
//	Add(span) ──► count 7 ─┐
//	                       ▼
//	10 s   ... | 5 | 5 | 6 | 7 |        the newest hours: when was a sample in these 10 s changed last?
//	  │ a bucket that is pushed out by a newer one goes to the wider one that has its times
//	  ▼
//	5 min  ... | 3 | 5 |                the newest days
//	  ▼
//	1 day  ... | 2 |                    the newest years
//	  ▼
//	rest   2                            all else together
//
// A change is anything that may alter the result of a selection: a sample added, removed or with another value. It is
// recorded after it has become readable and before it is acknowledged. So a reader that gets the stamp first and then the
// samples has seen all changes up to the stamp. Changes that it has read beyond the stamp are reported again by the next
// call of Since, which may return too many times but never too few.
//
// A Log has a second set of rings for late appends, with a filter of their metric names (late.go). So one device that uploads its
// last hours does not invalidate the results of all other metrics.
//
// A Log exists while its store is open. The stamp identifies this life, since nothing is known about changes before it.
//
// # The journal
//
// A Journal has such rings for each Cause of a change, and one with buckets of a second for writes. A change is an Entry:
//
//	Begin        it gets the next count, and is reported from now on
//	AppendEntry  the store adds it to the WAL record of its samples
//	End          all its samples are readable
//	Synced       the record is on disk
//
// So a reader that has seen one sample of a frame learns the times of the whole frame. A stamp covers only entries that have ended
// and are on disk. A crash therefore loses nothing that a stamp covers, and later entries get higher counts. Each checkpoint of the
// WAL has a snapshot of the journal, and Recovery adds the entries that follow it.
//
// A disk that was rolled back uses counts again. So each start begins a new life, a stamp names the life of its count, and the
// journal remembers where each life ended. A stamp of another life, or beyond the end of its own, is unknown: anything may have
// changed since.
//
// A journal is volatile until Persist is called, which a full disk postpones. Its stamps stay valid then.
//
// Log and Journal are safe for concurrent use.
package changes
