// Package wallclock gives a node its time, and says how far that time can be trusted.
//
// A Clock compares the machine's wall clock with the monotonic clock at every reading, so it notices a step before anything acts
// on it. It is in one of two states:
//
//	unconfirmed   It follows the wall clock. A standalone node is always in this state.
//	confirmed     Other nodes have given it the time. It ignores steps of the wall clock, and changes only when they say so.
//
// Timestamps, and whatever is compared with them, use Now. What can't be undone, such as expiry by age, uses Reached, which believes
// an unconfirmed forward jump only after a day. Timeouts and other durations use package time directly.
//
// Never compare a time of a Clock with one of time.Now: the difference includes the error of the machine's clock.
package wallclock
