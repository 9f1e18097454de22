package wal

import (
	"context"
	"errors"
	"time"
)

// fullRetry is the interval of retries while the disk is full. Each creates and removes a file.
const fullRetry = 100 * time.Millisecond

// A sync should cover all active writers. It waits until as many records are waited for as writers were recently active at
// once, but at most for gatherTime, and not if there are gatherBytes already. A single writer is never delayed. With records
// of 2 KB and 4 writers, a sync covers 4.0 records instead of 3.5 without waiting, the median latency is 0.3 ms, and the
// disk writes 2.1 KB for each record (BenchmarkCommit).
const (
	gatherTime  = 5 * time.Millisecond
	gatherBytes = 256 << 10
)

// Run writes appended records until ctx ends and all of them are on disk, or until the log fails; then it returns the error.
// Afterwards Append returns ErrClosed.
func (w *WAL) Run(ctx context.Context) error {
	var later <-chan time.Time // nil if nothing is due
	for {
		select {
		case <-ctx.Done():
			return w.drain()
		case <-w.failed:
			return w.ended()
		case <-w.wake:
			if w.opts.Sync != Batch {
				w.withTurn(w.commit)
				break
			}
			w.gatherMore(ctx)
			w.withTurn(w.commitWorth)
		case <-later:
			later = nil
			w.withTurn(w.due)
		}
		if d := w.delay(); later == nil && d > 0 {
			later = time.After(d)
		}
	}
}

// gatherMore waits until the batch is worth a sync.
func (w *WAL) gatherMore(ctx context.Context) {
	timer := time.NewTimer(gatherTime)
	defer timer.Stop()
	for !w.isReady() {
		select {
		case <-w.ready: // It may be left over from the previous batch.
		case <-timer.C:
			w.mu.Lock()
			w.mu.crowd = w.mu.gather.waiting
			w.mu.Unlock()
			return
		case <-ctx.Done():
			return
		}
	}
}

func (w *WAL) isReady() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.readyLocked()
}

// readyLocked reports whether there is no writer worth waiting for. Records that nobody waits for, such as definitions of
// series, are written with later ones.
func (w *WAL) readyLocked() bool {
	b := w.mu.gather
	return b.records == 0 || b.waiting >= max(w.mu.crowd, 1) || len(b.buf) >= gatherBytes ||
		w.mu.full != nil || w.mu.err != nil
}

// withTurn calls do while having the turn. Errors are already handled: after ErrFull the waiters know, after ErrFailed
// w.failed is closed.
func (w *WAL) withTurn(do func() error) {
	w.turn <- struct{}{}
	_ = do()
	<-w.turn
}

// delay returns the time until something is due without an append; 0 means never.
func (w *WAL) delay() time.Duration {
	w.mu.Lock()
	full, dirty := w.mu.full != nil, w.mu.dirty
	w.mu.Unlock()
	switch {
	case full:
		return fullRetry
	case dirty && w.opts.Sync == Interval:
		return w.opts.Interval
	}
	return 0
}

// due retries a full disk, or syncs what was written since the last sync.
func (w *WAL) due() error {
	if err := w.commit(); err != nil || w.opts.Sync != Interval {
		return err
	}
	return w.sync()
}

// sync makes everything written durable. The caller must have the turn.
func (w *WAL) sync() error {
	err := w.log.sync()
	if err != nil {
		w.fail(nil, err)
	}
	w.grow()
	return err
}

// Sync puts all appended records on disk, in every mode, and also while Run is not running.
func (w *WAL) Sync() error {
	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	if w.closed {
		return ErrClosed
	}
	if err := w.commit(); err != nil {
		notify(w.wake) // Run retries a full disk.
		return err
	}
	return w.sync()
}

// drain stops accepting records and writes the accepted ones.
func (w *WAL) drain() error {
	w.end()
	w.withTurn(func() error {
		if err := w.commit(); err != nil {
			return err
		}
		return w.sync()
	})
	return w.ended()
}

// ended returns the error that ended the log, nil if it was closed normally.
func (w *WAL) ended() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if errors.Is(w.mu.err, ErrFailed) {
		return w.mu.err
	}
	return nil
}

// Close writes the appended records and releases the files. Later calls return ErrClosed. A full disk is no error, since all
// waiters were told.
func (w *WAL) Close() error {
	w.end()
	w.withTurn(func() error {
		if w.closed {
			return nil
		}
		w.closed = true
		defer func() { _ = w.dir.file.Close() }()
		if err := w.commit(); errors.Is(err, ErrFailed) {
			w.log.abandon()
			return err
		}
		if err := w.log.finish(); err != nil {
			w.fail(nil, err)
			return err
		}
		return nil
	})
	return w.ended()
}
