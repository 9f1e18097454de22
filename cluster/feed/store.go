package feed

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// Store reads samples from all nodes of a cluster.
type Store struct {
	// Read returns the samples of some shards, and those shards that can't be read. It fetches a set page by page, however large.
	Read func(ctx context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, *series.ShardSet, error)
	// Coverage returns what a read of all samples within the retention would lack at the moment. nil means nothing.
	Coverage func() coverage.Coverage
	// Active returns the approximate number of active series.
	Active func() int
}

// Between returns a Store that reads only the series from the first prefix to the last one, both included.
func (s Store) Between(first, last Prefix) Store {
	read := s.Read
	s.Read = func(ctx context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, *series.ShardSet, error) {
		wanted := shards.Between(int(first), int(last)+1)
		if wanted.Len() == 0 {
			return nil, nil, nil
		}
		set, missing, err := read(ctx, wanted, mint, maxt)
		if missing != nil {
			missing = missing.Overlapping(shards.Bits)
		}
		return set, missing, err
	}
	return s
}

// Visit is called with a series and its samples: chunks, or else times and values. Some may lie outside of what was asked for.
type Visit = func(ref series.Ref, s chunk.Series, times []int64, values []float64) error

// Poller reads the newest samples of this node again and again, in less time than Store.Read.
type Poller interface {
	// Poll calls visit with each series of some shards that has samples in the time range. It returns the shards of which
	// these are all samples, nil if there are none: for the others, what was visited does not count. A series that known
	// reports needs no labels, and each is valid during the call.
	Poll(shards *series.ShardSet, mint, maxt int64, known func(series.Ref) bool, visit Visit) (*series.ShardSet, error)
}

const (
	// pieceSamples is about how many samples are read at once.
	pieceSamples = 1 << 19
	// usualInterval is the time between samples of a series from which the size of a piece is estimated.
	usualInterval = 15 * time.Second
)

// Pieces divides the partitions of a time range, so that about pieceSamples samples are read at once.
func (s Store) Pieces(of TimeRange) iter.Seq[TimeRange] {
	perSeries := 1 + float64(of.Maxt-of.Mint)/float64(usualInterval.Milliseconds())
	samples := perSeries * float64(max(s.Active(), 1))
	most := max(1, int(min(1, pieceSamples/samples)*(1<<PartitionBits)))
	return func(yield func(TimeRange) bool) {
		for rest := of.Partitions; !rest.Empty(); {
			piece := rest.First(most)
			rest = rest.Without(piece)
			if !yield(TimeRange{Span: of.Span, Partitions: piece}) {
				return
			}
		}
	}
}

// Digests returns the digests of a time range, and those partitions that can't be read, with the reason.
func (s Store) Digests(ctx context.Context, of TimeRange) (d *Digests, missing Partitions, err error) {
	d = &Digests{}
	for piece := range s.Pieces(of) {
		set, lacking, failed := s.Read(ctx, piece.Partitions.Shards(), piece.Mint, piece.Maxt)
		if lacking != nil {
			missing = missing.With(PartitionsOf(lacking))
		}
		if failed == nil && set != nil {
			failed = errors.Join(d.Add(set, piece.Span), set.Close())
		}
		if failed != nil {
			missing, err = missing.With(piece.Partitions), errors.Join(err, failed)
		}
	}
	return d, missing, err
}
