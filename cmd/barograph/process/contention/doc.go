// Package contention records block and mutex profiles on demand. Recording every wait slows a node down, so it is on only
// while a request such as /debug/pprof/block?seconds=30 runs. That needs no restart, which would end the contention too.
//
// The sampling rates belong to the process, so all handlers share their state. They are safe for concurrent use.
package contention
