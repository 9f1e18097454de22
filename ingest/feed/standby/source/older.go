package source

import (
	"context"
	"errors"

	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// store is the region's samples as one standby gets them.
type store struct {
	feed.Store
	omit func() // nil if the standby takes deltas
}

// storeFor returns the samples for a standby. One of an earlier release gets no deltas, since it would compute wrong rates from
// them, and start timestamps in the encoding that it knows. Its digests are of just that, so it can tell that it has caught up.
func (s *Source) storeFor(to Standby) store {
	if to.TakesDeltas {
		return store{Store: s.opts.Store}
	}
	older := store{s.opts.Store, s.opts.OmittedDeltas}
	older.Read = func(ctx context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, *series.ShardSet, error) {
		set, lacking, err := s.opts.Read(ctx, shards, mint, maxt)
		if set != nil {
			set = &olderSet{SeriesSet: set, omit: older.omit}
		}
		return set, lacking, err
	}
	return older
}

// filter returns visit for the series that the standby gets. Those that are left out are never known, so they have labels.
func (s store) filter(visit feed.Visit) feed.Visit {
	if s.omit == nil {
		return visit
	}
	return func(ref series.Ref, one chunk.Series, times []int64, values []float64) error {
		if one.Labels.IsDelta() {
			s.omit()
			return nil
		}
		return visit(ref, one, times, values)
	}
}

type olderSet struct {
	chunk.SeriesSet
	omit func()
	at   chunk.Series
	err  error
}

func (s *olderSet) Next() bool {
	for s.err == nil && s.SeriesSet.Next() {
		if s.at = s.SeriesSet.At(); !s.at.Labels.IsDelta() {
			s.at.Chunks, s.err = chunk.UnpackStarts(s.at.Chunks)
			return s.err == nil
		}
		s.omit()
	}
	return false
}

func (s *olderSet) At() chunk.Series { return s.at }
func (s *olderSet) Err() error       { return errors.Join(s.err, s.SeriesSet.Err()) }
