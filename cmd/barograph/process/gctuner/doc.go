// Package gctuner sets how much the heap may grow between two garbage collections.
//
// No fixed percentage is right at all times. Appends leave little garbage, so a small percentage costs little CPU time and
// saves much memory: the heap may grow by what the node allocates in a second, within narrow limits. Queries would then
// start a collection for every few megabytes that they read. So the heap may also grow by what queries have used in the last
// few seconds, as far as the memory budget has room. That allowance fades when they stop.
package gctuner
