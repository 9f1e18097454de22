package push

import (
	"context"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/storage/scope"
)

// batcher writes the samples of pushes that come at about the same time as one batch, so that they share a record of the log and a sync of the
// disk. A push that comes while none is being written waits for nobody. Only pushes of the same user share a batch, since the
// appender applies the scope and the limits of one user to it.
type batcher struct {
	appender ingest.Appender

	mu struct {
		sync.Mutex
		writing int               // batches under way
		open    map[sender]*batch // pushes may join these
		// spare are batches for the next ones: one is written while the other is filled. A pool would lose them to the garbage collector.
		spare []*exposition.Batch
	}
}

// sender identifies the user of a push.
type sender struct{ name, tenant, scope string }

func senderOf(ctx context.Context) sender {
	u := scope.UserOf(ctx)
	if u == nil {
		return sender{}
	}
	return sender{u.Name, u.Tenant, u.Scope.Key()}
}

// batch has the samples of several pushes.
type batch struct {
	sender sender
	batch  *exposition.Batch
	pushes int // in it
	// done is closed once it is written, or not; then the others say how it went.
	done   chan struct{}
	result ingest.Result
	err    error
}

const (
	// gatherTime is how long pushes wait for others while some are being written. While many come they wait on, that long up to gatherMost
	// times: each batch costs a sync of the disk.
	gatherTime = 10 * time.Millisecond
	gatherMost = 5
	// many pushes have come if these did within a gatherTime.
	many = 4
	// maxBatchSamples is after how many samples no more pushes join.
	maxBatchSamples = 10_000
	// writeTime is how long a batch of several pushes may take, whichever clients have gone meanwhile.
	writeTime = 30 * time.Second
)

var batches = sync.Pool{New: func() any { return new(exposition.Batch) }}

func getBatch() *exposition.Batch { return batches.Get().(*exposition.Batch) }

// putBatch keeps the memory of a batch for later, unless it has grown beyond what is usual.
func putBatch(b *exposition.Batch) {
	if b.Len() <= 2*maxBatchSamples {
		b.Reset()
		batches.Put(b)
	}
}

// write is the part of one push in a batch.
type write struct {
	fill   func(*exposition.Batch) // may be called twice
	result ingest.Result
	err    error
}

// append stores writes of one user in their order, and sets their results.
func (w *batcher) append(ctx context.Context, writes []write) {
	all := write{fill: func(b *exposition.Batch) {
		for i := range writes {
			writes[i].fill(b)
		}
	}}
	joined, first := w.join(senderOf(ctx), all.fill)
	if joined == nil {
		w.appendAlone(ctx, &all)
		w.written()
	} else {
		if first {
			w.write(ctx, joined)
		}
		<-joined.done // Also for a client that has gone: the group's next samples must not overtake these.
		all.result, all.err = joined.result, joined.err
	}

	// Each push is told only of its own samples. Storing the others again changes nothing.
	_, rejected := all.result.Rejections.Worst()
	permanent := all.err != nil && !ingest.AsError(all.err).Reason.Passes()
	mixed := joined != nil || len(writes) > 1
	for i := range writes {
		if mixed && (rejected || permanent) {
			w.appendAlone(ctx, &writes[i])
		} else {
			writes[i].result, writes[i].err = all.result, all.err
		}
	}
}

func (w *batcher) appendAlone(ctx context.Context, one *write) {
	b := getBatch()
	defer putBatch(b)
	one.fill(b)
	one.result, one.err = b.Append(ctx, w.appender)
}

// join returns the batch that a push has become part of, and whether it is the first there, who has to write it. It returns nil if the push is
// to be written by itself.
func (w *batcher) join(from sender, fill func(*exposition.Batch)) (j *batch, first bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if j = w.mu.open[from]; j == nil {
		if w.mu.writing == 0 {
			w.mu.writing++
			return nil, false
		}
		if w.mu.open == nil {
			w.mu.open = map[sender]*batch{}
		}
		j, first = &batch{sender: from, batch: w.batchLocked(), done: make(chan struct{})}, true
		w.mu.open[from] = j
	}
	fill(j.batch)
	j.pushes++
	if j.batch.Len() >= maxBatchSamples {
		delete(w.mu.open, j.sender)
	}
	return j, first
}

func (w *batcher) written() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.writing--
}

// write waits for more pushes, and stores them all.
func (w *batcher) write(ctx context.Context, j *batch) {
	w.gather(j)
	defer w.written()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTime)
	defer cancel()
	j.result, j.err = j.batch.Append(ctx, w.appender)
	w.giveBack(j.batch)
	close(j.done)
}

func (w *batcher) batchLocked() *exposition.Batch {
	last := len(w.mu.spare) - 1
	if last < 0 {
		return new(exposition.Batch)
	}
	b := w.mu.spare[last]
	w.mu.spare = w.mu.spare[:last]
	return b
}

func (w *batcher) giveBack(b *exposition.Batch) {
	if b.Len() > 2*maxBatchSamples {
		return
	}
	b.Reset()
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.mu.spare) < 2 {
		w.mu.spare = append(w.mu.spare, b)
	}
}

// gather returns when it is time to write a batch, which no push joins then.
func (w *batcher) gather(j *batch) {
	for waits, before := 1, 0; ; waits++ {
		time.Sleep(gatherTime)
		w.mu.Lock()
		if w.mu.open[j.sender] == j && waits < gatherMost && j.pushes-before >= many {
			before = j.pushes
			w.mu.Unlock()
			continue
		}
		if w.mu.open[j.sender] == j {
			delete(w.mu.open, j.sender)
		}
		w.mu.writing++
		w.mu.Unlock()
		return
	}
}
