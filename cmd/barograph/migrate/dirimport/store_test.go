//go:build !race

package dirimport

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// writeStore returns the data directory of a node. If downsampled is set, it has windows of five minutes.
func writeStore(t *testing.T, downsampled bool, all ...steady) string {
	t.Helper()
	dir, opts := t.TempDir(), storage.Options{Retention: allTimes}
	if downsampled {
		opts = storage.Options{Retention: 24 * time.Hour, Tiers: []storage.Tier{{Width: 5 * time.Minute, Retention: allTimes}}}
	}
	db, err := storage.Open(dir, opts)
	require.NoError(t, err)
	var encoded []chunk.Series
	for _, s := range all {
		var b chunk.Builder
		s.each(func(at int64, v float64) { require.NoError(t, b.Append(series.Sample{T: at, V: v})) })
		ls := series.FromStrings(s.labels...)
		encoded = append(encoded, chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: b.Close(nil)})
	}
	_, err = db.Backfill(t.Context(), chunk.JoinSeries(encoded), nil)
	require.NoError(t, err)
	require.NoError(t, db.Downsample(t.Context()))
	require.NoError(t, db.Close())
	return dir
}

// fleet returns 300 series of two days.
func fleet(from, step int64, more ...string) (all []steady) {
	for i := range 300 {
		all = append(all, steady{labels: named("m", append([]string{"le", fmt.Sprint(i)}, more...)...), from: from, until: march(3), step: step})
	}
	return all
}

// A store is read in pieces that fit the budget, which together have every sample once.
func TestStoreIsReadInPieces(t *testing.T) {
	all := fleet(march(1), 0)
	dir := writeStore(t, false, all...)
	f := newFakeServer(t)
	require.NoError(t, f.run(Options{BufferBytes: 20_000}, dir))
	require.Equal(t, samplesOf(all...), f.received())

	s, err := openStore(dir, func(err error) { t.Error(err) })
	require.NoError(t, err)
	defer func() { require.NoError(t, s.db.Close()) }()
	s.budget = 20_000
	var sizes []int
	require.NoError(t, s.pieces(t.Context(), dayOf(march(1)), func(piece []chunk.Series) error {
		sizes = append(sizes, len(piece))
		return nil
	}))
	require.Less(t, slices.Max(sizes), 100)
}

// Series of different shards that relabelling makes identical arrive as one.
func TestRelabelsStore(t *testing.T) {
	dir := writeStore(t, false, append(fleet(march(1), 20*minute, "replica", "0"), fleet(march(1)+10*minute, 20*minute, "replica", "1")...)...)
	f := newFakeServer(t)
	require.NoError(t, f.run(Options{BufferBytes: 20_000, DropLabels: []string{"replica"}, Labels: labels.FromStrings("site", "east")}, dir))
	require.Equal(t, samplesOf(fleet(march(1), 0, "site", "east")...), f.received())
}

// A corrupt table costs at most its day, and the error says so.
func TestCorruptStore(t *testing.T) {
	dir := writeStore(t, false, fleet(march(1), 0)...)
	tables, err := filepath.Glob(filepath.Join(dir, "store", "*.sst"))
	require.NoError(t, err)
	var reported error
	for _, table := range tables {
		flip := func(b []byte) []byte { b[10] ^= 1; return b }
		edit(t, table, flip)
		f := newFakeServer(t)
		if err := f.run(Options{}, dir); err != nil {
			reported = errors.Join(reported, err)
			require.Len(t, f.received(), 300, "the other day is complete: %v", err)
		} else {
			require.Equal(t, samplesOf(fleet(march(1), 0)...), f.received())
		}
		edit(t, table, flip)
	}
	require.ErrorContains(t, reported, "% of the series, from 2024-03-0")
}

// Windows are sent as they are stored, a month at a time, and once although two replicas have them.
func TestWindows(t *testing.T) {
	s := steady{labels: named("m"), from: march(1), until: march(6), step: 30_000}
	dirs := []string{writeStore(t, true, s), writeStore(t, true, s)}
	f := newFakeServer(t)
	require.NoError(t, f.run(Options{}, dirs...))
	require.Len(t, f.bundles, 1)
	var counted int
	for _, c := range f.bundles[0][0].Chunks {
		require.Equal(t, chunk.Windows, c.Enc)
		windows, err := chunk.AppendWindows(nil, c)
		require.NoError(t, err)
		for _, w := range windows {
			counted += int(w.Count)
		}
	}
	require.Equal(t, 5*2880, counted)
}

// The catalogs follow the samples, the newest first, unless the import is partial. Missing shards are named.
func TestSnapshots(t *testing.T) {
	var dirs []string
	for i, shards := range []catalog.Shards{{0, 1}, {1, 2}, {3}} {
		dir := writeStore(t, false, steady{labels: named(fmt.Sprint("m", i)), from: march(1), until: march(2)})
		require.NoError(t, catalog.WriteSnapshot(vfs.Default, dir,
			&catalog.Snapshot{ClusterID: "id", ClusterName: "prod", NodeID: "n", NodeName: "n", Time: time.UnixMilli(march(2 + i)), ShardCount: 4, Shards: shards},
			&catalog.Catalog{RuleGroups: []catalog.RuleGroup{{Namespace: "ns", Name: "g", Definition: fmt.Sprint(i)}}}))
		dirs = append(dirs, dir)
	}
	f := newFakeServer(t)
	f.added.RuleGroups.Added = 1
	require.NoError(t, f.run(Options{Resume: new(march(9))}, dirs[:2]...))
	require.Contains(t, f.output.String(), `the given snapshots lack 1 of the 4 shards of cluster "prod" (3)`)
	require.Contains(t, f.output.String(), "added 2 rule groups and 0 pushed groups")
	require.Equal(t, "1", f.catalogs[0].RuleGroups[0].Definition)
	require.Len(t, f.catalogs[len(f.catalogs)-1].Snapshots, 2)

	for _, opts := range []Options{{SamplesOnly: true}, {Span: new(dayOf(march(1)))}, {DropLabels: []string{"a"}}} {
		f = newFakeServer(t)
		require.NoError(t, f.run(opts, dirs...))
		require.Len(t, f.received(), 3)
		require.Empty(t, f.catalogs)
		require.NotContains(t, f.output.String(), "lack")
	}

	f = newFakeServer(t)
	f.added = catalog.Added{RuleGroups: catalog.Counts{Rejected: 1}, Rejections: []catalog.Rejection{{Kind: "rule group", Name: "ns/g", Reason: "invalid"}}}
	require.EqualError(t, f.run(Options{}, dirs...), "the following data was not imported:\n  - "+f.added.Rejections[0].String())
}
