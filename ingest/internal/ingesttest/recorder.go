package ingesttest

import (
	"context"
	"slices"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

// Recorder is an ingest.Appender that accepts every batch, and records it as text. It is not safe for concurrent use.
type Recorder struct{ batches []string }

// Append implements ingest.Appender.
func (r *Recorder) Append(_ context.Context, b *ingest.Batch) (ingest.Result, error) {
	recorded := *b
	recorded.Source, recorded.Runs, recorded.Metadata = nil, nil, nil

	// Whether metadata is repeated depends on which random hashes share a slot of ingest.Seen.
	for _, m := range b.Metadata {
		if !slices.Contains(recorded.Metadata, m) {
			recorded.Metadata = append(recorded.Metadata, m)
		}
	}

	// Keys are hashes with a random seed. What matters of them is which runs have the same.
	numbers := map[ingest.Key]uint64{}
	var labels []any
	for i, run := range b.Runs {
		if numbers[run.Key] == 0 {
			numbers[run.Key] = uint64(i + 1)
		}
		run.Key = ingest.Key{Lo: numbers[run.Key]}
		recorded.Runs = append(recorded.Runs, run)

		pairs, err := b.Source.AppendPairs(nil, i)
		labels = append(labels, reuse.Text(pairs), err)
	}

	r.batches = append(r.batches, reuse.Text([]any{recorded, labels}))
	written := ingest.Counts{Samples: len(b.Times), Histograms: len(b.Histograms), Exemplars: len(b.Exemplars)}
	return ingest.Result{Written: written, Rejections: b.Rejections}, nil
}

// Take returns the batches since the last call.
func (r *Recorder) Take() []string {
	batches := r.batches
	r.batches = nil
	return batches
}
