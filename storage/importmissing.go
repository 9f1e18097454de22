package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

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
	m := &missingSet{SeriesSet: set, own: own, sel: sel}
	m.more = own.Next()
	info, err := db.Import(ctx, m)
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

	theirs, ours chunk.Iterator
}

func (m *missingSet) Next() bool {
	for m.err == nil && m.SeriesSet.Next() {
		s := m.SeriesSet.At()
		if !m.sel.Shards.Has(s.Fingerprint) {
			continue
		}
		chunks, err := m.missing(s)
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

// missing returns chunks with the samples of a series to be imported.
func (m *missingSet) missing(s chunk.Series) ([]chunk.Chunk, error) {
	own := m.ownChunks(s)
	windows, err := m.windows(s.Chunks, own)
	if err != nil {
		return nil, err
	}
	samples, err := m.samples(slices.DeleteFunc(slices.Clone(s.Chunks), isWindows), own)
	return chunk.JoinSorted(windows, samples), err
}

// windows returns chunks with the missing windows. Theirs are first widened to ours, or they could not be compared.
func (m *missingSet) windows(theirs, ours []chunk.Chunk) (_ []chunk.Chunk, err error) {
	if width, own := widest(theirs), widest(ours); 0 < width && width < own {
		theirs = slices.DeleteFunc(slices.Clone(theirs), func(c chunk.Chunk) bool { return !isWindows(c) })
		if theirs, err = chunk.Downsample(nil, theirs, own); err != nil {
			return nil, err
		}
	}
	return chunk.Lacking(theirs, ours, m.sel.Mint, m.sel.Maxt)
}

// widest returns the width of the widest windows in chunks, or 0 if there are none.
func widest(chunks []chunk.Chunk) (width int64) {
	for _, c := range chunks {
		if isWindows(c) {
			width = max(width, c.Width())
		}
	}
	return width
}

// covered is the time range of a window of this node, with the number of samples that the other node has more in it.
type covered struct {
	mint, maxt int64
	surplus    int32
}

// cover returns the ranges of our windows in order, if the other node has raw samples.
func (m *missingSet) cover(theirs, ours []chunk.Chunk) (ranges []covered, err error) {
	if len(theirs) == 0 || !slices.ContainsFunc(ours, isWindows) {
		return nil, nil
	}
	if ours, err = chunk.Settle(ours); err != nil {
		return nil, err
	}
	var windows []chunk.Window
	for _, c := range ours {
		if isWindows(c) {
			if windows, err = chunk.AppendWindows(windows, c); err != nil {
				return nil, err
			}
		}
	}
	m.theirs.Reset(theirs)
	typ := m.theirs.Next()
	for _, w := range windows {
		if w.Count == 0 {
			continue
		}
		r := covered{mint: w.FirstT, maxt: w.LastT, surplus: -w.Count}
		for ; typ != chunkenc.ValNone && m.theirs.AtT() <= r.maxt; typ = m.theirs.Next() {
			if typ == chunkenc.ValFloat && m.theirs.AtT() >= r.mint && !m.theirs.Sample().Stale() {
				r.surplus++
			}
		}
		ranges = append(ranges, r)
	}
	return ranges, m.theirs.Err()
}

// samples returns chunks with the missing samples, apart from those that belong to windows. The other node may still have raw
// samples where this one has a window. If they are more than the window has, all are needed to replace it, and otherwise none.
func (m *missingSet) samples(theirs, ours []chunk.Chunk) ([]chunk.Chunk, error) {
	ranges, err := m.cover(theirs, ours)
	if err != nil {
		return nil, err
	}
	m.theirs.Reset(theirs)
	m.ours.Reset(ours)
	var b chunk.Builder
	here := m.ours.Seek(m.sel.Mint)
	for typ := m.theirs.Seek(m.sel.Mint); typ != chunkenc.ValNone; typ = m.theirs.Next() {
		t := m.theirs.AtT()
		if t > m.sel.Maxt {
			break
		}
		if here != chunkenc.ValNone && m.ours.AtT() < t {
			here = m.ours.Seek(t)
		}
		sample := m.theirs.Sample()
		for len(ranges) > 0 && ranges[0].maxt < t {
			ranges = ranges[1:]
		}
		if typ == chunkenc.ValFloat && len(ranges) > 0 && ranges[0].mint <= t {
			if ranges[0].surplus <= 0 {
				continue
			}
		} else if here != chunkenc.ValNone && m.ours.AtT() == t && series.CompareValues(sample, m.ours.Sample()) <= 0 {
			continue
		}
		if err := b.Append(sample); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(m.theirs.Err(), m.ours.Err()); err != nil {
		return nil, err
	}
	return b.Close(nil), nil
}
