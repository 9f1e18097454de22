// Package changes records which sample times of a store have changed since any moment of its life, in little memory. Caches
// of query results use it for invalidation.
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
// A Log exists while its store is open. The stamp identifies this life, since nothing is known about changes before it.
//
// A WriteLog is a second log for outgoing remote write, which must see only the samples that arrive through the WAL. It has
// one more ring, with buckets of one second. A batch is announced before it becomes readable and recorded afterwards, and
// Since reports it in between. So a reader that has seen one sample of a batch learns the times of the whole batch. A
// WriteLog can be saved and resumed, so that its life spans a clean restart.
//
// Both logs are safe for concurrent use.
package changes
