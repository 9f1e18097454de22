package archive

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const hour = day / 24

func TestKept(t *testing.T) {
	for name, tc := range map[string]struct {
		incompleteFrom int64
		deletions      []int64
		keep           time.Duration
		want           []int64 // hours
	}{
		"one a day":                  {keep: 72 * time.Hour, want: []int64{162, 186, 210, 222, 228, 234, 240}},
		"less than a day":            {keep: time.Hour, want: []int64{222, 228, 234, 240}},
		"before deletions":           {keep: 72 * time.Hour, deletions: []int64{100 * hour, 198 * hour, 175 * hour}, want: []int64{162, 174, 186, 192, 210, 222, 228, 234, 240}},
		"the last complete of a day": {keep: 72 * time.Hour, incompleteFrom: 180, want: []int64{162, 174, 210, 222, 228, 234, 240}},
		"the newest complete one":    {keep: 72 * time.Hour, incompleteFrom: 13, want: []int64{12, 162, 186, 210, 222, 228, 234, 240}},
	} {
		var entries []Entry
		for h := int64(0); h <= 240; h += 6 {
			entries = append(entries, Entry{Time: h * hour, Complete: tc.incompleteFrom == 0 || h < tc.incompleteFrom})
		}
		var got []int64
		for i, kept := range (Policy{Now: 240 * hour, Keep: tc.keep, Deletions: tc.deletions}).Kept(entries) {
			if kept {
				got = append(got, entries[i].Time/hour)
			}
		}
		require.Equal(t, tc.want, got, name)
	}
}

func memoryBucket(t *testing.T) bucket.Bucket {
	b, err := bucket.Open(bucket.Config{URL: "/backup", FS: vfs.NewMem()})
	require.NoError(t, err)
	return b
}

// writeBackup writes a backup with one sample, which shares no object with others.
func writeBackup(t *testing.T, a *Archive, now int64) (Entry, *Manifest, Object) {
	ls := series.FromStrings("__name__", "up")
	c, _ := chunk.EncodeFloats(nil, []int64{hour}, []float64{1})
	var w bundle.Writer
	require.NoError(t, w.Add(chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: []chunk.Chunk{c}}))
	o, err := a.PutBundle(t.Context(), now, 0, &w)
	require.NoError(t, err)
	d, err := a.PutList(t.Context(), now, 0, []Segment{{
		Maxt: day - 1, Partitions: feed.AllPartitions(), ReadAt: now, Deleted: 2, Digest: &Digest{Sum: 1 << 63, Samples: 1}, Objects: []Object{o},
	}})
	require.NoError(t, err)
	m := &Manifest{Name: "prod", Time: now, Complete: true, CompleteAt: now, Days: []Day{d}}
	m.Catalog, err = a.PutCatalog(t.Context(), now, &catalog.Catalog{RuleGroups: []catalog.RuleGroup{{Namespace: "a", Name: "b"}}}, Ref{})
	require.NoError(t, err)
	e, _, err := a.PutManifest(t.Context(), m, nil)
	require.NoError(t, err)
	return e, m, o
}

func TestPrune(t *testing.T) {
	for name, tc := range map[string]struct {
		corrupt func(Entry, *Manifest) string
		deleted int
	}{
		"intact":           {deleted: 3},
		"corrupt list":     {func(_ Entry, m *Manifest) string { return m.Days[0].List.Key }, 2},
		"corrupt manifest": {func(e Entry, _ *Manifest) string { return e.Key }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, b := t.Context(), memoryBucket(t)
			a, other := New(b, "a"), New(b, "a2")
			writeBackup(t, other, day)
			writeBackup(t, a, day)
			writeBackup(t, a, 5*day)
			e, m, _ := writeBackup(t, a, 10*day)
			spared := []string{"data/notes.txt", "data/1970-01-01/" + formatTime(9*day+hour) + "-0123456789abcdef.bundle"}
			if tc.corrupt != nil {
				spared = append(spared, tc.corrupt(e, m))
			}
			for _, key := range spared {
				require.NoError(t, b.Put(ctx, a.Path(key), []byte("?")))
			}
			before, err := a.Keys(ctx)
			require.NoError(t, err)

			result, err := a.Prune(ctx, Policy{Now: 10 * day, Keep: 48 * time.Hour})
			require.Equal(t, tc.deleted == 0, err != nil, err)
			require.Equal(t, 1, result.Manifests)
			require.Equal(t, tc.deleted, result.Objects)
			require.Equal(t, name == "corrupt list", result.Lost[m.Days[0].List.Key])
			after, err := a.Keys(ctx)
			require.NoError(t, err)
			require.Len(t, after, len(before)-tc.deleted)
			for key := range before {
				if at, _ := writtenAt(key); at != day {
					require.Contains(t, after, key)
				}
			}
			others, err := other.Keys(ctx)
			require.NoError(t, err)
			require.Len(t, others, 3)
		})
	}
}

// readAll reads everything of the only backup, and returns it as JSON.
func readAll(t *testing.T, a *Archive) (string, error) {
	entries, err := a.Manifests(t.Context())
	require.NoError(t, err)
	m, err := a.Manifest(t.Context(), entries[0])
	if err != nil {
		return "", err
	}
	c, err := a.Catalog(t.Context(), m)
	if err != nil {
		return "", err
	}
	segments, err := a.Segments(t.Context(), m.Days[0])
	if err != nil {
		return "", err
	}
	all, err := a.Series(t.Context(), segments[0].Objects[0], nil)
	if err != nil {
		return "", err
	}
	s := segments[0]
	text, err := json.Marshal([]any{m.Name, m.CompleteAt, c.RuleGroups[0].Name, s.Range, s.Partitions, s.Deleted, s.Digest, all[0].Labels.String(), all[0].Chunks[0].MinT})
	return string(text), err
}

func fixture(t testing.TB, version string) *Archive {
	dir, err := os.Getwd()
	require.NoError(t, err)
	b, err := bucket.Open(bucket.Config{URL: dir + "/testdata"})
	require.NoError(t, err)
	return New(b, version)
}

func TestVersion1(t *testing.T) {
	got, err := readAll(t, fixture(t, "v1"))
	require.NoError(t, err)
	require.JSONEq(t, `["prod", 86400000, "b", {"mint": 0, "maxt": 86399999}, "all", 2, {"sum": "9223372036854775808", "samples": 1},
		"{__name__=\"up\"}", 3600000]`, got)
}

func TestEachFlippedBitIsFound(t *testing.T) {
	b := memoryBucket(t)
	a := New(b, "a")
	e, _, _ := writeBackup(t, a, day)
	keys, err := a.Keys(t.Context())
	require.NoError(t, err)
	for _, key := range append(slices.Collect(maps.Keys(keys)), e.Key) {
		data, err := b.Get(t.Context(), a.Path(key), 1<<20)
		require.NoError(t, err)
		for i := range data {
			flipped := slices.Clone(data)
			flipped[i] ^= 1 << (i % 8)
			require.NoError(t, b.Put(t.Context(), a.Path(key), flipped))
			_, err := readAll(t, a)
			require.ErrorIs(t, err, ErrCorrupt)
			require.ErrorContains(t, err, key)
		}
		require.NoError(t, b.Put(t.Context(), a.Path(key), data))
	}
}

// A release must neither misread nor prune what a later one has written.
func TestNewerVersion(t *testing.T) {
	a := New(memoryBucket(t), "a")
	writeBackup(t, a, day)
	r, err := a.putDocument(t.Context(), manifestsDir+"/"+formatTime(9*day)+"-"+complete, map[string]any{"version": manifestVersion + 1, "days": "other"})
	require.NoError(t, err)
	e, _ := ParseEntry(r.Key)
	_, err = a.Manifest(t.Context(), e)
	require.ErrorIs(t, err, ErrNewer)
	result, err := a.Prune(t.Context(), Policy{Now: 9 * day})
	require.ErrorIs(t, err, ErrNewer)
	require.Zero(t, result.Objects)
}

func TestCompileHasTheLimitsOfQueries(t *testing.T) {
	deletion := func(regex string) catalog.Deletion {
		return catalog.Deletion{Matchers: []series.KeptMatcher{{Name: "job", Value: "a"}, {Type: labels.MatchRegexp, Name: "a", Value: regex}}}
	}
	all := []catalog.Deletion{deletion(strings.Repeat("a.{999}", 20)), deletion("("), deletion("a.*")}
	compiled, err := Compile(all, series.RegexLimits{})
	require.ErrorContains(t, err, "too complex")
	require.Len(t, compiled, 1)
	compiled, _ = Compile(all, series.RegexLimits{Size: 100_000})
	require.Len(t, compiled, 2)

	compiled, err = Compile(slices.Repeat([]catalog.Deletion{deletion(strings.Repeat("a.{999}", 4))}, 200), series.RegexLimits{})
	require.ErrorContains(t, err, "take more than")
	require.Less(t, len(compiled), 200)
}
