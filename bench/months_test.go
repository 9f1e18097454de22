package main

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/wal"
)

// BenchmarkMonths stores a month of one machine that is scraped each 15 seconds, and reports how much of its space is left when its
// days are windows of 5 minutes in one part, and when these are windows of an hour. All sizes are with the index, and those of
// windows also with the windows of a day that lie beside them.
func BenchmarkMonths(b *testing.B) {
	begin := time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)
	end := begin.AddDate(0, 1, 0)
	for range b.N {
		dir := b.TempDir()
		at := func(now time.Time, do func(db *storage.DB)) (bytes int64) {
			db, err := storage.Open(dir, storage.Options{
				Retention: 24 * time.Hour, WALSync: wal.Off,
				Tiers:  []storage.Tier{{Width: 5 * time.Minute, Retention: 60 * 24 * time.Hour}, {Width: time.Hour, Retention: 10 * 365 * 24 * time.Hour}},
				Events: storage.Events{Background: func(what string, err error) { b.Errorf("%s: %v", what, err) }},
			})
			require.NoError(b, err)
			do(db)
			db.Maintain(b.Context(), now.Add(-2*time.Hour)) // Until then the clock is on trial.
			for range 40 {                                  // A day at a time, and then the month.
				db.Maintain(b.Context(), now)
			}
			require.NoError(b, db.Close())
			return partBytes(b, dir)
		}
		raw := at(begin, func(db *storage.DB) { importMonth(b, db, begin, end) })
		fine := at(end.AddDate(0, 0, 3), func(*storage.DB) {})
		coarse := at(end.AddDate(0, 0, 70), func(*storage.DB) {})
		b.ReportMetric(float64(fine)/float64(raw), "5m-of-raw-bytes")
		b.ReportMetric(float64(coarse)/float64(raw), "1h-of-raw-bytes")
		b.ReportMetric(0, "ns/op")
	}
}

// importMonth writes a sealed part for each day.
func importMonth(b *testing.B, db *storage.DB, begin, end time.Time) {
	const interval, slot = 15_000, 480
	f := newFleet(1000, 1, families())
	f.series = slices.DeleteFunc(f.series, func(s *source) bool { return s.machine > 0 })
	all := make([]chunk.Series, len(f.series))
	for i, s := range f.series {
		var pairs []string
		for _, l := range s.labels {
			pairs = append(pairs, l.name, l.value)
		}
		ls := series.FromStrings(pairs...)
		all[i] = chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls}
	}
	values := make([][]float64, len(f.series))
	for from := begin.UnixMilli(); from < end.UnixMilli(); from += 24 * 3_600_000 {
		for i := range all {
			all[i].Chunks = nil
		}
		for start := from; start < from+24*3_600_000; start += slot * interval {
			var ts []int64
			for n := range int64(slot) {
				ts = append(ts, start+n*interval+7)
				f.step()
				for i, s := range f.series {
					values[i] = append(values[i], s.value)
				}
			}
			for i := range all {
				c, _ := chunk.EncodeFloats(nil, ts, values[i])
				all[i].Chunks, values[i] = append(all[i].Chunks, c), values[i][:0]
			}
		}
		day := slices.Clone(all)
		slices.SortFunc(day, func(a, b chunk.Series) int { return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels) })
		_, err := db.Import(b.Context(), &seriesList{all: day})
		require.NoError(b, err)
	}
}

// partBytes returns the size of all parts in a data directory that nobody uses.
func partBytes(b *testing.B, dir string) (bytes int64) {
	store, err := pebble.Open(filepath.Join(dir, "store"), block.PebbleOptions(vfs.Default, 8<<20, func(err error) { b.Error(err) }))
	require.NoError(b, err)
	metas, err := block.List(store)
	require.NoError(b, err)
	for _, m := range metas {
		bytes += m.Bytes
	}
	require.NoError(b, store.Close())
	return bytes
}
