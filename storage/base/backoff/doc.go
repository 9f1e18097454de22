// Package backoff retries operations, computes exponential delays between their attempts, and sleeps unless a context ends.
//
// It has no dependencies and lives under storage so that every other package may import it.
package backoff
