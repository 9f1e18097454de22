package promdata

import (
	"context"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/index"
	"github.com/prometheus/prometheus/tsdb/tombstones"

	"github.com/barograph-db/barograph/storage/series"
)

// block is the meta.json of a block.
type block struct {
	path string

	Version int   `json:"version"`
	MinTime int64 `json:"minTime"`
	MaxTime int64 `json:"maxTime"` // exclusive
	Stats   struct {
		NumSamples int64 `json:"numSamples"`
	} `json:"stats"`
	Compaction struct {
		Hints []string `json:"hints"`
	} `json:"compaction"`
}

// lateBlock is the hint in blocks of late samples.
const lateBlock = "from-out-of-order"

// span is how much time of a block is read at once, for all series, before the next.
const span = 2 * time.Hour

func (b block) read(ctx context.Context, sel selection, each Each) (err error) {
	if b.MaxTime <= sel.from {
		return nil
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", b.path, err)
		}
	}()
	ir, err := index.NewFileReader(filepath.Join(b.path, "index"), index.DecodePostingsRaw)
	if err != nil {
		return err
	}
	defer func() { _ = ir.Close() }()
	cr, err := chunks.NewDirReader(filepath.Join(b.path, "chunks"), nil)
	if err != nil {
		return err
	}
	defer func() { _ = cr.Close() }()
	deleted, _, err := tombstones.ReadTombstones(b.path)
	if err != nil {
		return err
	}
	name, value := index.AllPostingsKey()
	values := []string{value}
	if sel.metrics != nil {
		name, values = model.MetricNameLabel, slices.Sorted(slices.Values(sel.metrics))
	}
	for from := max(b.MinTime, sel.from); from < b.MaxTime; from += span.Milliseconds() {
		to := min(b.MaxTime, from+span.Milliseconds()) - 1
		all, err := ir.Postings(ctx, name, values...)
		if err != nil {
			return err
		}
		if err := readSpan(ctx, ir, cr, deleted, all, from, to, each); err != nil {
			return err
		}
	}
	return nil
}

// readSpan reads the samples of some series from one time to another, both inclusive.
func readSpan(ctx context.Context, ir *index.Reader, cr *chunks.Reader, deleted tombstones.Reader, all index.Postings, from, to int64, each Each) error {
	var (
		builder labels.ScratchBuilder
		metas   []chunks.Meta
	)
	for all.Next() {
		if ctx.Err() != nil {
			return stoppedError{ctx.Err()}
		}
		if err := ir.Series(all.At(), &builder, &metas); err != nil {
			return err
		}
		gone, err := deleted.Get(all.At())
		if err != nil {
			return err
		}
		var damage error
		samples := func(yield func(series.Sample) bool) {
			for _, m := range metas {
				if m.MaxTime < from || m.MinTime > to {
					continue
				}
				c, _, err := cr.ChunkOrIterable(m)
				if err != nil {
					damage = err
					return
				}
				for s, err := range samplesOf(c.Iterator(nil)) {
					if err != nil {
						damage = err
						return
					}
					if s.T >= from && s.T <= to && !covers(gone, s.T) && !yield(s) {
						return
					}
				}
			}
		}
		if err := each(builder.Labels(), samples); err != nil {
			return stoppedError{err}
		}
		if damage != nil {
			return damage
		}
	}
	return all.Err()
}

func covers(gone tombstones.Intervals, t int64) bool {
	for _, g := range gone {
		if g.InBounds(t) {
			return true
		}
	}
	return false
}

func samplesOf(it chunkenc.Iterator) iter.Seq2[series.Sample, error] {
	return func(yield func(series.Sample, error) bool) {
		for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
			s := series.Sample{ST: it.AtST()}
			switch kind {
			case chunkenc.ValFloat:
				s.T, s.V = it.At()
			case chunkenc.ValHistogram:
				s.T, s.H = it.AtHistogram(nil)
			case chunkenc.ValFloatHistogram:
				s.T, s.FH = it.AtFloatHistogram(nil)
			}
			if !yield(s, nil) {
				return
			}
		}
		if err := it.Err(); err != nil {
			yield(series.Sample{}, err)
		}
	}
}
