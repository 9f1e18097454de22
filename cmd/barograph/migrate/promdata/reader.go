package promdata

import (
	"context"
	"fmt"
	"iter"
	"path/filepath"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/tombstones"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const dayMillis = int64(24 * time.Hour / time.Millisecond)

// Options configure a Reader. The zero value reads everything, and ignores corrupt data.
type Options struct {
	// Metrics limits the reader to the series with these names. Nil means all.
	Metrics []string
	// Relabel returns the labels under which a series is returned. Its argument includes the external labels of the
	// block. It must always give the same result for the same labels. An error ends the reading.
	Relabel func(labels.Labels) (labels.Labels, error)
	// ExportLabels lets an external label replace a series' own, which is kept with the prefix exported_.
	ExportLabels bool
	// Lost is called for each piece of data that is skipped because it cannot be read. The error says what it is and why.
	Lost func(error)
	// BufferBytes is how much of the logs is kept in memory; the rest goes to a temporary file. The default is 32 MiB.
	BufferBytes int
}

// Reader reads the series of a directory. It is not safe for concurrent use.
type Reader struct {
	blocks []*blockReader
	head   *head
}

// NewReader reads the directory's logs, and returns a reader of them and the blocks.
func (d *Dir) NewReader(ctx context.Context, opts Options) (*Reader, error) {
	if opts.Lost == nil {
		opts.Lost = func(error) {}
	}
	if opts.BufferBytes == 0 {
		opts.BufferBytes = 32 << 20
	}
	r := &Reader{head: newHead(d, opts)}
	for _, b := range d.Blocks {
		r.blocks = append(r.blocks, &blockReader{Block: b, opts: opts})
	}
	if err := r.head.load(ctx); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// Extent is a time range with about this many samples.
type Extent struct {
	Span    series.Span
	Samples int64
}

// Extents returns the time ranges that have samples. They may overlap.
func (r *Reader) Extents() []Extent {
	var all []Extent
	for _, b := range r.blocks {
		all = append(all, Extent{b.Span, b.Samples})
	}
	for _, d := range r.head.days {
		all = append(all, d.Extent)
	}
	return all
}

// Run is a sequence of series from one server.
type Run struct {
	Series iter.Seq2[chunk.Series, error]
	// Dir is the directory that has the block or the logs.
	Dir string
	// External are the labels that identify the server, including those that are not added to its series.
	External labels.Labels
}

// Read returns the samples of a time range that are not deleted, as one sequence for each block and for each day of the
// logs. A sequence is in ascending order of fingerprints. It may have the same series more than once, and the chunks of
// a series may overlap. The caller may keep the series. An error ends the sequence, and is never about corrupt data.
//
// The sequences are valid until the next call, which closes the blocks that it does not need. It is therefore cheapest
// to read the ranges in order, ascending or descending.
func (r *Reader) Read(ctx context.Context, span series.Span) (runs []Run) {
	for _, b := range r.blocks {
		if b.Span.Overlaps(span) {
			external := labels.NewBuilder(b.Labels)
			b.hidden.Range(func(l labels.Label) { external.Set(l.Name, l.Value) })
			runs = append(runs, Run{b.read(ctx, span), filepath.Dir(b.Path), external.Labels()})
		} else {
			b.close()
		}
	}
	for _, d := range r.head.days {
		if d.Span.Overlaps(span) {
			runs = append(runs, Run{r.head.read(ctx, d, span), r.head.path, r.head.external})
		}
	}
	return runs
}

// Close releases the reader's files.
func (r *Reader) Close() {
	for _, b := range r.blocks {
		b.close()
	}
	_ = r.head.spool.Close() // Its contents are no longer needed.
}

// relabel returns the labels under which a series is returned. As in Prometheus' remote write, an external label does
// not replace a label of the series, so that distinct series stay distinct. The label of the tenant always does.
func (o *Options) relabel(ls, external labels.Labels, tenantLabel string) (_ series.Labels, err error) {
	if !external.IsEmpty() {
		b := labels.NewBuilder(ls)
		external.Range(func(l labels.Label) {
			if own := ls.Get(l.Name); own != "" && own != l.Value {
				if !o.ExportLabels && l.Name != tenantLabel {
					return
				}
				exported := model.ExportedLabelPrefix + l.Name
				for b.Get(exported) != "" {
					exported = model.ExportedLabelPrefix + exported
				}
				b.Set(exported, own)
			}
			b.Set(l.Name, l.Value)
		})
		ls = b.Labels()
	}
	if o.Relabel != nil {
		if ls, err = o.Relabel(ls); err != nil {
			return nil, err
		}
	}
	return series.FromLabels(nil, ls), nil
}

// trim returns the chunks without the samples that are deleted or outside the span.
func trim(chunks []chunk.Chunk, span series.Span, deleted tombstones.Intervals) ([]chunk.Chunk, error) {
	chunks, err := chunk.Clip(chunks, span.Mint, span.Maxt)
	if err != nil || len(deleted) == 0 {
		return chunks, err
	}
	gone := make([]chunk.Interval, len(deleted))
	for i, d := range deleted {
		gone[i] = chunk.Interval{MinT: d.Mint, MaxT: d.Maxt}
	}
	return chunk.Without(chunks, gone)
}

// dayOf returns the number of the day (UTC) that has t.
func dayOf(t int64) int64 {
	day := t / dayMillis
	if t%dayMillis < 0 {
		day--
	}
	return day
}

// between formats a time range for a message.
func between(mint, maxt int64) string {
	return fmt.Sprintf("from %s to %s", time.UnixMilli(mint).UTC().Format(time.RFC3339), time.UnixMilli(maxt).UTC().Format(time.RFC3339))
}
