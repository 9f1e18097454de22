package storage

import "context"

// fifoLock is a mutex that goes to its waiters in the order of their arrival. So long work that unlocks it between two steps lets
// in all who are waiting, and is not starved by later ones. Unlike a sync.Mutex, it blocks durably in the sense of testing/synctest.
type fifoLock chan struct{}

func newFIFOLock() fifoLock { return make(fifoLock, 1) }

// Lock waits for the lock.
func (l fifoLock) Lock() { l <- struct{}{} }

// LockContext is Lock, but gives up when ctx ends.
func (l fifoLock) LockContext(ctx context.Context) error {
	if l.TryLock() {
		return nil
	}
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// TryLock takes the lock if it is free, and reports whether it was.
func (l fifoLock) TryLock() bool {
	select {
	case l <- struct{}{}:
		return true
	default:
		return false
	}
}

// Unlock releases the lock.
func (l fifoLock) Unlock() {
	select {
	case <-l:
	default:
		panic("storage: unlock of an unlocked lock")
	}
}

func (l fifoLock) locked() bool { return len(l) > 0 }
