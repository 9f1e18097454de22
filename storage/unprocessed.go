package storage

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// One series never fails a flush or a merge. If its chunks can't be decoded or encoded, they are written as they are, and the series
// is reported. Queries of that series then fail where they read such a chunk, and a later release may be able to read it.

// UnprocessedInfo describes a series that was kept as it is.
type UnprocessedInfo struct {
	Series series.Labels // valid during the call
	// Mint and Maxt are the time range of its chunks, inclusive, in milliseconds.
	Mint, Maxt int64
	Err        error
}

// errUnreadable marks an error about the chunks of one series in a part that is otherwise intact.
var errUnreadable = errors.New("series has a chunk that can't be read")

// attempt calls process, which only computes, and turns a panic into an error. Prometheus' libraries panic over some histograms.
func attempt(process func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return process()
}

// reportUnprocessed reports a series that is kept as it is. It must have chunks.
func (db *DB) reportUnprocessed(s chunk.Series, err error) {
	db.metrics.unprocessed.Inc()
	if report := db.opts.Events.Unprocessed; report != nil {
		span := hull(s.Chunks)
		report(UnprocessedInfo{Series: s.Labels, Mint: span.MinT, Maxt: span.MaxT, Err: err})
	}
}

// splitUnreadable separates the chunks that can be decoded from the others.
func splitUnreadable(chunks []chunk.Chunk) (readable, unreadable []chunk.Chunk) {
	var verifier chunk.Verifier
	for _, c := range chunks {
		if attempt(func() error { return verifier.Verify(c) }) == nil {
			readable = append(readable, c)
		} else {
			unreadable = append(unreadable, c)
		}
	}
	return readable, unreadable
}

// hideUnreadable returns the unreadable chunks of a series that are neither deleted nor expired as a whole. Part of such a chunk can't
// be removed, so it also returns the tombstones that must go on hiding that part. The given ones must apply to the chunks' part.
func hideUnreadable(s chunk.Series, stones []*tombstone, cutoff int64) (kept []chunk.Chunk, left []*tombstone) {
	for _, c := range s.Chunks {
		touching := slices.DeleteFunc(slices.Clone(stones), func(t *tombstone) bool {
			return t.corrections != nil || !t.selects(s) || !t.appliesTo(c) || t.Maxt < c.MinT || t.Mint > c.MaxT
		})
		covers := func(t *tombstone) bool { return t.Mint <= c.MinT && c.MaxT <= t.Maxt }
		if c.MaxT < cutoff || slices.ContainsFunc(touching, covers) {
			continue
		}

		kept = append(kept, c)
		for _, t := range touching {
			left = append(left, t.narrowedTo(s.Labels, c))
		}
	}
	return kept, left
}

// narrowedTo returns a copy of a tombstone for one chunk of one series. Unlike the original, it can apply to a later part without
// hiding samples that were written after the deletion.
func (s *tombstone) narrowedTo(ls series.Labels, c chunk.Chunk) *tombstone {
	narrow := &tombstone{Mint: s.Mint, Maxt: s.Maxt, Chunk: &chunk.Interval{MinT: c.MinT, MaxT: c.MaxT}}
	for name, value := range ls.All() {
		narrow.matchers = append(narrow.matchers, labels.MustNewMatcher(labels.MatchEqual, string(name), string(value)))
	}
	narrow.Matchers = series.KeepMatchers(narrow.matchers)
	return narrow
}

// appliesTo reports whether a tombstone is meant for a chunk of a series that it selects.
func (s *tombstone) appliesTo(c chunk.Chunk) bool {
	return s.Chunk == nil || *s.Chunk == chunk.Interval{MinT: c.MinT, MaxT: c.MaxT}
}

// hideInChunk applies a narrowed tombstone to the chunks of a series that it selects.
func (s *tombstone) hideInChunk(chunks []chunk.Chunk) ([]chunk.Chunk, error) {
	others := slices.DeleteFunc(slices.Clone(chunks), s.appliesTo)
	own := slices.DeleteFunc(slices.Clone(chunks), func(c chunk.Chunk) bool { return !s.appliesTo(c) })
	own, err := chunk.Without(own, []chunk.Interval{{MinT: s.Mint, MaxT: s.Maxt}})
	return chunk.JoinSorted(others, own), err
}
