package querier

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Newest returns the time of the latest sample of all matching series between mint and maxt, in milliseconds, and
// whether there is one. Stale markers do not count.
func (e *Engine) Newest(ctx context.Context, mint, maxt int64, ms []*labels.Matcher) (t int64, ok bool, err error) {
	q := (&queryable{engine: e}).labelQuerier(mint, maxt)
	defer func() { _ = q.Close() }() // Everything was read.
	set, opts, err := q.read(ctx, false, nil, ms)
	if err != nil {
		return 0, false, err
	}
	newest, it := int64(math.MinInt64), chunk.NewIterator(nil)
	for set.Next() {
		s := set.At()
		if err := opts.Hold(s); err != nil {
			return 0, false, err
		}
		if newest, err = newerThan(it, s.Chunks, max(newest, mint-1), maxt); err != nil {
			return 0, false, e.storageError(err)
		}
	}
	return newest, newest >= mint, e.storageError(set.Err())
}

// Newest is like Engine.Newest for all series, without the limits of a query. Its result may be up to a minute too early. It
// searches backwards, so it is cheap if there are samples near maxt.
func (r ShardReader) Newest(ctx context.Context, mint, maxt int64) (t int64, ok bool, err error) {
	const minute, hour = int64(time.Minute / time.Millisecond), int64(time.Hour / time.Millisecond)
	all, it := &series.ShardSet{}, chunk.NewIterator(nil)
	all.Add(0)
	for width := minute; maxt >= mint; maxt, width = maxt-width, min(2*width, hour) {
		from := max(mint, maxt-width+1)
		set, missing, err := r.Read(ctx, all, from, maxt)
		if err == nil && missing != nil { // There is only one shard, so there is no set.
			err = errors.New("some shards have no replica that can be read")
		}
		if err != nil {
			return 0, false, err
		}
		for t = from - 1; err == nil && (t < from || t < maxt-minute) && set.Next(); {
			t, err = newerThan(it, set.At().Chunks, t, maxt)
		}
		if err = errors.Join(err, set.Err(), set.Close()); err != nil || t >= from {
			return t, err == nil, err
		}
	}
	return 0, false, nil
}

// newerThan returns the time of the last sample after t, up to maxt, or t.
func newerThan(it *chunk.Iterator, chunks []chunk.Chunk, t, maxt int64) (int64, error) {
	last := t
	for _, c := range chunks {
		last = max(last, c.MaxT)
	}
	if last == t {
		return t, nil
	}
	it.Reset(chunks)
	for typ := it.Seek(t + 1); typ != chunkenc.ValNone && it.AtT() <= maxt; typ = it.Next() {
		if !it.Sample().Stale() {
			t = it.AtT()
		}
	}
	return t, it.Err()
}
