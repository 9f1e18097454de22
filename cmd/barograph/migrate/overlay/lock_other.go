//go:build !unix

package overlay

// share does nothing: on these systems nodes can't lock a data directory either.
func share(uintptr) error { return nil }
