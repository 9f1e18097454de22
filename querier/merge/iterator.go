package merge

import (
	"context"
	"runtime"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// checkEvery is after how many samples the context is checked: some ten microseconds.
const checkEvery = 1024

// SampleIterator is a chunk iterator that stays within a time range, and stops when the context ends. Its zero value needs a Reset.
type SampleIterator struct {
	chunk.Iterator
	ctx        context.Context
	mint, maxt int64
	seen       int // of all series that it has iterated over
	started    bool
	done       bool
	err        error
	chunks     []chunk.Chunk
	ahead      map[int64]int64 // see startsAhead; nil until it is asked for
}

// Reset starts over with the chunks of another series, and reuses the iterator's memory.
func (it *SampleIterator) Reset(ctx context.Context, chunks []chunk.Chunk, within series.Span) {
	it.Iterator.Reset(chunks)
	it.ctx, it.mint, it.maxt = ctx, within.Mint, within.Maxt
	it.started, it.done, it.err = false, false, nil
	it.chunks, it.ahead = chunks, nil
}

// Next moves to the next sample that lies within the times.
func (it *SampleIterator) Next() chunkenc.ValueType {
	if !it.started {
		return it.Seek(it.mint)
	}
	if it.done || it.stopped() {
		return chunkenc.ValNone
	}
	return it.clip(it.Iterator.Next())
}

// Seek moves to the first sample at or after t. It does not move if it is already there.
func (it *SampleIterator) Seek(t int64) chunkenc.ValueType {
	if it.done || it.stopped() {
		return chunkenc.ValNone
	}
	it.started = true
	return it.clip(it.Iterator.Seek(max(t, it.mint)))
}

func (it *SampleIterator) clip(v chunkenc.ValueType) chunkenc.ValueType {
	if v == chunkenc.ValNone || it.AtT() > it.maxt {
		it.done = true
		return chunkenc.ValNone
	}
	return v
}

// stopped checks the context now and then, and lets other goroutines run.
func (it *SampleIterator) stopped() bool {
	it.seen++
	if it.seen%checkEvery != 0 {
		return false
	}
	runtime.Gosched()
	it.err = it.ctx.Err()
	it.done = it.err != nil
	return it.done
}

// Err returns what ended the iteration early.
func (it *SampleIterator) Err() error {
	if it.err != nil {
		return it.err
	}
	return it.Iterator.Err()
}
