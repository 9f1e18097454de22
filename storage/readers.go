package storage

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/base/tasks"
)

const (
	// maxExtraReaders keeps a disk busy that delivers 16,000 reads a second and takes a millisecond for each. They mostly wait, so
	// their number does not depend on the cores.
	maxExtraReaders = 16
	// maxReadersOfOne leaves some of them to other selections.
	maxReadersOfOne = 8
	// readerDelay is how long a selection reads alone. Most of those that find their blocks in memory have ended by then, and
	// waking threads would cost them more than the selection itself.
	readerDelay = time.Millisecond
)

// readerPool has the extra goroutines with which the selections of a DB read their parts. The zero value is ready for use.
type readerPool struct{ busy atomic.Int64 }

func (p *readerPool) tryTake() bool {
	if p.busy.Add(1) > maxExtraReaders {
		p.busy.Add(-1)
		return false
	}
	return true
}

// each calls read for the numbers up to n, with up to maxReaders goroutines, and returns the first error. It never waits for an
// extra reader.
func (p *readerPool) each(ctx context.Context, n, maxReaders int, read func(i int) error) error {
	queue := &readTasks{count: int64(n), read: read}
	if n < 2 || maxReaders < 2 {
		queue.work(ctx)
		return queue.err()
	}

	work := func(lane int) { tasks.Do(ctx, "reader", lane, func(context.Context) { queue.work(ctx) }) }
	var extra sync.WaitGroup
	extra.Add(1)
	recruit := time.AfterFunc(readerDelay, func() {
		defer extra.Done()
		for wanted := min(int64(maxReaders-1), queue.count-queue.taken.Load()); wanted > 0 && p.tryTake(); wanted-- {
			extra.Go(func() {
				defer p.busy.Add(-1)
				work(int(wanted))
			})
		}
	})

	work(0)
	if recruit.Stop() {
		extra.Done()
	}
	extra.Wait()
	return queue.err()
}

type readTasks struct {
	count   int64
	read    func(i int) error
	taken   atomic.Int64
	failure atomic.Pointer[error]
}

// work does one task after the other, until all are taken or one has failed. A panic fails only the selection.
func (t *readTasks) work(ctx context.Context) {
	for i := t.taken.Add(1) - 1; i < t.count && t.err() == nil; i = t.taken.Add(1) - 1 {
		if err := panics.Do(ctx, func() error { return t.read(int(i)) }); err != nil {
			t.failure.CompareAndSwap(nil, new(err))
		}
	}
}

func (t *readTasks) err() error {
	if err := t.failure.Load(); err != nil {
		return *err
	}
	return nil
}
