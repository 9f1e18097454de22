package diskfull

import "github.com/cockroachdb/pebble/v2"

// Compactions returns the scheduler of a store that runs one compaction at a time, which is Pebble's default. Each store needs
// its own, whenever it is opened.
//
// Pebble's own scheduler also looks ten times a second whether more compactions may run at once by now. Here that never
// changes, and the end of a compaction starts the next one. Three stores that wake an idle node thirty times a second take a
// quarter of its CPU time.
func Compactions() pebble.CompactionScheduler {
	return pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
}
