package restore

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	minute = int64(time.Minute / time.Millisecond)
	hour   = 60 * minute
	day    = 24 * hour
	day0   = 20_000 * day
	newest = math.MaxInt64
)

var everything = Selection{Span: series.Always()}

// fixture writes the backups of a cluster into a directory.
type fixture struct {
	t       testing.TB
	dir     string
	bucket  bucket.Bucket
	archive *archive.Archive
	now     int64 // advances by a minute with each manifest

	catalog catalog.Catalog
	ref     archive.Ref // of the last catalog
	days    map[int64][]archive.Segment
	lists   map[int64]archive.Day
}

func newFixture(t testing.TB) *fixture {
	t.Helper()
	f := &fixture{t: t, dir: t.TempDir(), now: day0 + 100*day, days: map[int64][]archive.Segment{}, lists: map[int64]archive.Day{}}
	var err error
	f.bucket, err = bucket.Open(bucket.Config{URL: f.dir})
	require.NoError(t, err)
	f.archive = archive.New(f.bucket, "c1")
	return f
}

// floats returns a series with a sample at each of the times.
func floats(name string, times ...int64) chunk.Series {
	s := chunk.Series{Labels: series.FromStrings("__name__", name)}
	s.Fingerprint = s.Labels.Fingerprint()
	for some := range slices.Chunk(times, chunk.MaxSamples) {
		values := make([]float64, len(some))
		for i, t := range some {
			values[i] = float64(t % 1000003)
		}
		c, _ := chunk.EncodeFloats(nil, some, values)
		s.Chunks = append(s.Chunks, c)
	}
	return s
}

// segment adds a segment with one object, which reflects all deletions so far.
func (f *fixture) segment(parts feed.Partitions, all ...chunk.Series) archive.Object {
	f.t.Helper()
	slices.SortFunc(all, chunk.CompareSeries)
	var w bundle.Writer
	for _, s := range all {
		require.NoError(f.t, w.Add(s))
	}
	start := w.Span().Mint / day * day
	o, err := f.archive.PutBundle(f.t.Context(), f.now, start, &w)
	require.NoError(f.t, err)
	f.days[start] = append(f.days[start], archive.Segment{
		Range: o.Range, Partitions: parts, ReadAt: f.now, Deleted: uint64(len(f.catalog.Deletions)), Objects: []archive.Object{o},
	})
	delete(f.lists, start)
	return o
}

func (f *fixture) add(all ...chunk.Series) archive.Object {
	f.t.Helper()
	return f.segment(feed.AllPartitions(), all...)
}

func selector(t testing.TB, text string) []*labels.Matcher {
	t.Helper()
	ms, err := parser.NewParser(parser.Options{}).ParseMetricSelector(text)
	require.NoError(t, err)
	return ms
}

func (f *fixture) delete(match string, mint, maxt int64) {
	f.catalog.Deletions = append(f.catalog.Deletions, catalog.Deletion{
		Number: uint64(len(f.catalog.Deletions) + 1), At: f.now + 1, Mint: mint, Maxt: maxt, Matchers: series.KeepMatchers(selector(f.t, match)),
	})
}

// commit writes a complete manifest.
func (f *fixture) commit() (archive.Entry, *archive.Manifest) {
	f.t.Helper()
	ctx := f.t.Context()
	f.now += minute
	m := &archive.Manifest{Name: "prod", Time: f.now, Complete: true, CompleteAt: f.now}
	var err error
	f.ref, err = f.archive.PutCatalog(ctx, f.now, &f.catalog, f.ref)
	require.NoError(f.t, err)
	m.Catalog = f.ref
	for start, segments := range f.days {
		if _, ok := f.lists[start]; !ok {
			f.lists[start], err = f.archive.PutList(ctx, f.now, start, segments)
			require.NoError(f.t, err)
		}
		m.Days = append(m.Days, f.lists[start])
	}
	slices.SortFunc(m.Days, func(a, b archive.Day) int { return int(a.Start - b.Start) })
	e, _, err := f.archive.PutManifest(ctx, m, nil)
	require.NoError(f.t, err)
	return e, m
}

func (f *fixture) path(key string) string { return filepath.Join(f.dir, f.archive.Path(key)) }

func (f *fixture) flipBit(key string) {
	f.t.Helper()
	data, err := os.ReadFile(f.path(key))
	require.NoError(f.t, err)
	data[len(data)/2] ^= 4
	require.NoError(f.t, os.WriteFile(f.path(key), data, 0o600))
}

func (f *fixture) remove(key string) {
	f.t.Helper()
	require.NoError(f.t, os.Remove(f.path(key)))
}

func (f *fixture) openWith(o Options, asOf int64) *Backup {
	f.t.Helper()
	clusters, err := NewSource(f.bucket, o).Clusters(f.t.Context())
	require.NoError(f.t, err)
	require.Len(f.t, clusters, 1)
	b, err := clusters[0].Open(f.t.Context(), asOf)
	require.NoError(f.t, err)
	return b
}

func (f *fixture) open(asOf int64) *Backup {
	f.t.Helper()
	return f.openWith(Options{}, asOf)
}

// restored is a Sink that records what it gets.
type restored struct {
	plan   *Plan
	losses []Loss

	times    map[string][]int64 // by metric name, as they arrived
	added    []chunk.Series
	progress int64
	flushed  bool
}

func (r *restored) Add(s chunk.Series) error {
	s.Chunks = slices.Clone(s.Chunks)
	name := string(s.Labels.Get("__name__"))
	for i := range s.Chunks {
		s.Chunks[i].Data = slices.Clone(s.Chunks[i].Data)
		it := chunk.NewIterator(s.Chunks[i : i+1])
		for it.Next() != chunkenc.ValNone {
			r.times[name] = append(r.times[name], it.AtT())
		}
		if it.Err() != nil {
			return it.Err()
		}
	}
	r.added, r.flushed = append(r.added, s), false
	return nil
}

func (r *restored) Flush() error {
	r.flushed = true
	return nil
}

func tryRestore(ctx context.Context, b *Backup, s Selection, oldest int64) (r *restored, err error) {
	r = &restored{times: map[string][]int64{}}
	if r.plan, err = b.Plan(ctx, s, oldest); err == nil {
		r.losses, err = r.plan.Run(ctx, r, func(n int64) { r.progress += n })
	}
	return r, err
}

func mustRestore(t *testing.T, b *Backup, s Selection) *restored {
	t.Helper()
	r, err := tryRestore(t.Context(), b, s, math.MinInt64)
	require.NoError(t, err)
	require.True(t, r.flushed)
	return r
}

// hookedBucket calls a function before each Get, which may fail it, and fails Dirs if dirsErr is set.
type hookedBucket struct {
	bucket.Bucket
	before  func(key string) error
	dirsErr error
}

func (h *hookedBucket) Get(ctx context.Context, key string, maxBytes int64) ([]byte, error) {
	if err := h.before(key); err != nil {
		return nil, err
	}
	return h.Bucket.Get(ctx, key, maxBytes)
}

func (h *hookedBucket) Dirs(ctx context.Context, prefix string) ([]string, error) {
	if h.dirsErr != nil {
		return nil, h.dirsErr
	}
	return h.Bucket.Dirs(ctx, prefix)
}

func (f *fixture) hook(before func(key string) error) *hookedBucket {
	h := &hookedBucket{Bucket: f.bucket, before: before}
	f.bucket = h
	return h
}

func lossKeys(losses []Loss) (keys []string) {
	for _, l := range losses {
		keys = append(keys, l.Key)
	}
	return keys
}
