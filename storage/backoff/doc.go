// Package backoff computes exponential delays between the attempts of an operation, and sleeps unless a context ends.
//
// It has no dependencies and lives under storage so that every other package may import it.
package backoff
