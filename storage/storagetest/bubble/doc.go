// Package bubble runs tests in bubbles of testing/synctest, where time passes only while all goroutines wait.
//
// Waiting for a mutex does not count, because a goroutine outside the bubble might hold it. A disk that stalls under a contended
// mutex, such as one of Pebble's, would therefore stop the clock for ever. TestWithStalls makes those waits count, which is sound as
// long as the bubble has the process to itself. It changes a table of the runtime, so it has to be built with
//
//	-tags=stalls -ldflags=-checklinkname=0
package bubble
