package ingest

import (
	"context"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Appender accepts batches. Every stage of the write path implements it on top of the next one.
type Appender interface {
	// Append writes b, and returns what was written and what was rejected. An error concerns the whole batch. Stages may
	// modify the batch during the call, but must not keep any of it.
	Append(ctx context.Context, b *Batch) (Result, error)
}

// Batch is a decoded request or a limited part of one. Its byte slices refer to the request's body.
type Batch struct {
	// Source provides the labels of runs.
	Source Labeler
	// Runs are in the order of the request; their spans refer to the columns below.
	Runs []Run

	// The float samples, in columns. Starts is empty if no sample has a start timestamp, otherwise as long as the others,
	// with zero for a missing one.
	Times  []int64 // milliseconds
	Values []float64
	Starts []int64 // milliseconds

	// Refs of histograms and exemplars are not set.
	Histograms []frame.Histogram
	Exemplars  []frame.Exemplar
	Metadata   []frame.Metadata

	// Refs, if not empty, has the reference of each run's series, zero if unknown. A protocol that repeatedly sends the same
	// series passes back what the Writer stored here and in RefsOf, which identifies the Writer and the scope: then no
	// lookup is needed.
	Refs   []series.Ref
	RefsOf uint32

	// Received is set if a client has sent the batch. The Writer then relabels its series.
	Received bool
	// FromSender is set if it comes from a client that may be one of an HA pair. Only such batches are deduplicated.
	FromSender bool
	// Accepted is set if the histograms have been accepted before: by another cluster, or by the pushed group that repeats them. The
	// Writer then passes them on unchanged, whatever its limits are now.
	Accepted bool

	// Rejections are those of the decoder itself.
	Rejections Rejections
}

// Run is a run of samples of one series. Several runs of a batch may belong to the same series.
type Run struct {
	Key                           Key
	Floats, Histograms, Exemplars Span
	// Reason is not zero if the decoder found the run's series to be invalid.
	Reason Reason
	// Refused is set by the Writer if it has rejected a sample of the run.
	Refused bool
	// InOrderOnly makes the Writer drop a float sample of the run if its series has a newer sample. It is set for the stale
	// markers of a source that has ended, since another source may continue the series. Such a drop is not a rejection.
	InOrderOnly bool
}

// Span is a half-open range of a column.
type Span struct{ From, To uint32 }

// Len returns the number of elements.
func (s Span) Len() int { return int(s.To - s.From) }

// empty reports whether the run has nothing that belongs to a series.
func (r *Run) empty() bool {
	return r.Floats.From == r.Floats.To && r.Histograms.From == r.Histograms.To && r.Exemplars.From == r.Exemplars.To
}

// counts returns the number of elements in the run.
func (r *Run) counts() Counts {
	return Counts{Samples: r.Floats.Len(), Histograms: r.Histograms.Len(), Exemplars: r.Exemplars.Len()}
}

// Labeler provides the labels of a batch's runs.
type Labeler interface {
	// AppendPairs appends the labels of a run to dst, unsorted and as received. The slices are valid as long as the batch.
	AppendPairs(dst []series.Pair, run int) ([]series.Pair, error)
}

// Reset empties the batch and keeps its memory.
func (b *Batch) Reset() {
	clear(b.Histograms)
	clear(b.Exemplars)
	clear(b.Metadata)
	*b = Batch{
		Runs: b.Runs[:0], Times: b.Times[:0], Values: b.Values[:0], Starts: b.Starts[:0],
		Histograms: b.Histograms[:0], Exemplars: b.Exemplars[:0], Metadata: b.Metadata[:0],
	}
}

// Samples returns the number of float samples and histograms.
func (b *Batch) Samples() int { return len(b.Times) + len(b.Histograms) }

// Newest returns the latest timestamp of a sample, or 0 if none is positive.
func (b *Batch) Newest() (newest int64) {
	for _, t := range b.Times {
		newest = max(newest, t)
	}
	for i := range b.Histograms {
		newest = max(newest, b.Histograms[i].T)
	}
	return newest
}

// Counts has numbers of items by kind.
type Counts struct{ Samples, Histograms, Exemplars, Metadata int }

// Add adds o.
func (c *Counts) Add(o Counts) {
	c.Samples += o.Samples
	c.Histograms += o.Histograms
	c.Exemplars += o.Exemplars
	c.Metadata += o.Metadata
}

// minus returns c minus o.
func (c Counts) minus(o Counts) Counts {
	return Counts{
		Samples: c.Samples - o.Samples, Histograms: c.Histograms - o.Histograms,
		Exemplars: c.Exemplars - o.Exemplars, Metadata: c.Metadata - o.Metadata,
	}
}

// Total returns the sum of all kinds.
func (c Counts) Total() int { return c.Samples + c.Histograms + c.Exemplars + c.Metadata }

// Result is the result of a batch.
type Result struct {
	// Written counts what is stored.
	Written Counts
	// Deduplicated counts what was dropped because the samples of an elected sender of the same series are stored.
	Deduplicated Counts
	// Dropped counts what relabeling has dropped.
	Dropped Counts
	// Rejections says what was not stored, and why.
	Rejections Rejections
}
