package archive

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/series"
)

// addFixtures seeds a fuzz target with the objects of the fixtures. It adds documents both as they are and uncompressed.
func addFixtures(f *testing.F, pattern string) {
	names, err := filepath.Glob("testdata/v*/" + pattern)
	require.NoError(f, err)
	require.NotEmpty(f, names)
	for _, name := range names {
		data, err := os.ReadFile(name)
		require.NoError(f, err)
		f.Add(data)
		if strings.HasSuffix(name, documentSuffix) {
			text, err := decoder().DecodeAll(data, nil)
			require.NoError(f, err)
			f.Add(text)
		}
	}
}

// stored stores an object with the right checksum, so that the input reaches the decoder. JSON is compressed first.
func stored(t *testing.T, prefix, suffix string, data []byte) (*Archive, Ref) {
	if suffix == documentSuffix && json.Valid(data) {
		data = encoder().EncodeAll(data, nil)
	}
	a := New(memoryBucket(t), "a")
	r, err := a.put(t.Context(), prefix, suffix, data)
	require.NoError(t, err)
	return a, r
}

// decoded reports whether there is no error. An error must let the caller skip the object.
func decoded(t *testing.T, err error) bool {
	require.True(t, err == nil || errors.Is(err, ErrCorrupt) || errors.Is(err, ErrNewer), "%v", err)
	return err == nil
}

func FuzzManifest(f *testing.F) {
	addFixtures(f, "manifests/*")
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, name := range []string{"-complete", "-complete-3-first"} {
			a, r := stored(t, manifestsDir+"/"+formatTime(day)+name, documentSuffix, data)
			e, _ := ParseEntry(r.Key)
			m, err := a.Manifest(t.Context(), e)
			if !decoded(t, err) {
				continue
			}
			require.Equal(t, e.Number, m.Number)
			// Whatever it names, following it neither panics nor allocates what it claims.
			_, _ = a.Catalog(t.Context(), m)
			_, _ = a.Prune(t.Context(), Policy{Now: day})
		}
	})
}

func FuzzList(f *testing.F) {
	addFixtures(f, "lists/*")
	f.Fuzz(func(t *testing.T, data []byte) {
		a, r := stored(t, listsDir+"/"+formatTime(day), documentSuffix, data)
		segments, err := a.Segments(t.Context(), Day{List: r})
		if !decoded(t, err) {
			return
		}
		d, err := a.PutList(t.Context(), day, 0, segments)
		require.NoError(t, err)
		again, err := a.Segments(t.Context(), d)
		require.NoError(t, err)
		require.Equal(t, Summarize(0, segments), Summarize(0, again))
		_, _ = a.Series(t.Context(), segments[0].Objects[0], nil)
	})
}

func FuzzCatalog(f *testing.F) {
	addFixtures(f, "catalogs/*")
	f.Add((&catalog.Catalog{Deletions: []catalog.Deletion{{Number: 1, Matchers: []series.KeptMatcher{{Type: labels.MatchRegexp, Name: "a", Value: "b{2}.*"}}}}}).Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		a, r := stored(t, catalogsDir+"/"+formatTime(day), ".catalog", data)
		if c, err := a.Catalog(t.Context(), &Manifest{Catalog: r}); decoded(t, err) {
			deletions, err := Compile(c.Deletions, series.RegexLimits{})
			require.Equal(t, err == nil, len(deletions) == len(c.Deletions))
		}
	})
}

func FuzzSeries(f *testing.F) {
	addFixtures(f, "data/*/*")
	f.Fuzz(func(t *testing.T, data []byte) {
		a, r := stored(t, dayDir(0)+"/"+formatTime(day), ".bundle", data)
		all, err := a.Series(t.Context(), Object{Ref: r}, nil)
		decoded(t, err)
		for _, s := range all {
			_, _ = Remaining(s, series.Span{Maxt: day}, []Deletion{{Span: series.Span{Mint: hour, Maxt: 2 * hour}}})
		}
	})
}

// FuzzHistory takes a listing, with a key on each line.
func FuzzHistory(f *testing.F) {
	for _, version := range []string{"v1", "v2"} {
		var keys []string
		require.NoError(f, fixture(f, version).list(f.Context(), manifestsDir, func(key string) { keys = append(keys, key) }))
		f.Add(strings.Join(keys, "\n"))
	}
	f.Fuzz(func(t *testing.T, listing string) {
		var h History
		for key := range strings.SplitSeq(listing, "\n") {
			if e, ok := ParseEntry(key); ok {
				h = append(h, e)
			}
		}
		slices.SortFunc(h, Entry.Compare)
		h = slices.Compact(h)
		branches := h.Branches()
		require.Equal(t, len(h) == 0, len(branches) == 0)
		for _, b := range branches {
			require.True(t, slices.IsSortedFunc(b.History, Entry.Compare))
			require.True(t, Policy{Now: day}.Kept(b.History)[len(b.History)-1])
		}
	})
}
