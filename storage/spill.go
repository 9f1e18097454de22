package storage

import (
	"context"
	"time"
)

// spillPause is the time after a failed spill in which no other is tried.
const spillPause = 5 * time.Second

// spillPaused reports whether closed chunks must stay in memory: after a failure, and while the disk is nearly full, since its
// reserve is for flushes. It asks the disk itself, since nothing else does during a start.
func (db *DB) spillPaused() bool {
	failed := time.Since(time.Unix(0, db.spillFailed.Load())).Abs() < spillPause
	return failed || db.full.Load() || db.room(db.reserve()) != nil
}

// spill moves closed chunks of the head to files if they take too much memory.
func (db *DB) spill() {
	if !db.head.SpillIsDue() {
		return
	}
	db.spilling.Lock()
	defer db.spilling.Unlock()
	if err := db.head.Spill(); err != nil {
		db.spillFailed.Store(time.Now().UnixNano())
		db.background("spill", err)
	}
}

// helpSpill makes the caller spill, or wait for that, if chunks are closed faster than keepSpilling moves them.
func (db *DB) helpSpill() {
	if db.head.SpillIsLate() {
		db.spill()
	}
}

// keepSpilling spills whenever that is due, until ctx ends.
func (db *DB) keepSpilling(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-db.head.SpillDue():
			db.spill()
		}
	}
}
