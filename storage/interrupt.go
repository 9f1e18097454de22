package storage

import (
	"context"
	"fmt"
)

// errInterrupted is the error of work that Interrupt has ended.
var errInterrupted = fmt.Errorf("%w: %w", ErrClosed, context.Canceled)

// Interrupt prepares for Close: flushes, checkpoints and merges fail from now on, including the one in progress. They can take
// minutes, and others may be waiting for them. Nothing is lost, and appends, imports and reads go on. The end of Run's context has
// the same effect.
func (db *DB) Interrupt() { db.interrupting.Store(true) }

// interruption returns a function that long work calls often. It returns an error after Interrupt, or once ctx has ended.
func (db *DB) interruption(ctx context.Context) func() error {
	return func() error {
		if db.interrupting.Load() {
			return errInterrupted
		}
		return ctx.Err()
	}
}
