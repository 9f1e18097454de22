// Package reuse tests that no state survives a request in a sync.Pool, a free list or a scratch value.
//
// A test handles the same seeded requests twice: one after the other, so that each gets the values that earlier ones have used, and
// then each with new values. The results must be equal. The tests need no access to the pools, because two garbage collections empty
// all pools of the process. For that reason they must not be parallel.
package reuse
