package storage

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Mend imports the samples of a set that are missing here, and those that win over the samples here (series.Resolve). The
// set must have series of the selector's shards; samples outside of the selector's time range are ignored. The caller must
// ensure that the set's source has carried out the same deletions as this node. This node's samples of the shards are in
// memory, encoded, during the comparison; sel.Take limits them. Mend closes the set.
func (db *DB) Mend(ctx context.Context, set chunk.SeriesSet, sel series.Selector) (ImportInfo, error) {
	own, err := db.Select(ctx, sel)
	if err != nil {
		return ImportInfo{}, errors.Join(fmt.Errorf("mend: %w", err), set.Close())
	}
	m := &missingSet{SeriesSet: set, own: own, sel: sel, compare: chunk.Comparison{Mint: sel.Mint, Maxt: sel.Maxt, MaxWidth: math.MaxInt64}}
	m.more = own.Next()
	info, err := db.importSet(ctx, m, changes.Added)
	return info, errors.Join(err, own.Close())
}

// missingSet is a set reduced to the samples that are missing here.
type missingSet struct {
	chunk.SeriesSet
	own  chunk.SeriesSet
	more bool // own is at a series
	sel  series.Selector
	left chunk.Series
	err  error

	compare chunk.Comparison
}

func (m *missingSet) Next() bool {
	for m.err == nil && m.SeriesSet.Next() {
		s := m.SeriesSet.At()
		if !m.sel.Shards.Has(s.Fingerprint) {
			continue
		}
		chunks, err := m.compare.Missing(s.Chunks, m.ownChunks(s))
		if err != nil {
			m.err = fmt.Errorf("compare samples of %s: %w", s.Labels, err)
			return false
		}
		if len(chunks) > 0 {
			m.left = chunk.Series{Fingerprint: s.Fingerprint, Labels: s.Labels, Chunks: chunks}
			return true
		}
	}
	return false
}

func (m *missingSet) At() chunk.Series { return m.left }

func (m *missingSet) Err() error { return errors.Join(m.err, m.SeriesSet.Err(), m.own.Err()) }

// ownChunks returns this node's chunks of a series. It must be called in the order of series.Compare.
func (m *missingSet) ownChunks(s chunk.Series) []chunk.Chunk {
	for ; m.more; m.more = m.own.Next() {
		o := m.own.At()
		switch c := series.Compare(o.Fingerprint, o.Labels, s.Fingerprint, s.Labels); {
		case c == 0:
			return o.Chunks
		case c > 0:
			return nil
		}
	}
	return nil
}
