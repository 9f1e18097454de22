//go:build !race

package dirimport

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Whatever becomes one series arrives as one, a day at a time and the newest first: from overlapping blocks, from several
// directories, without a dropped label, and with another spelling of a bound.
func TestMergesWhatBecomesOneSeries(t *testing.T) {
	a, b := t.TempDir(), t.TempDir()
	var plain []steady
	for i := range 30 {
		plain = append(plain, steady{labels: named("plain", "i", fmt.Sprint(i)), from: march(1) + int64(i)*hour, until: march(4) - int64(i)*hour})
	}
	writeBlock(t, a, append(plain,
		steady{labels: named("pair", "replica", "0"), from: march(1), until: march(3), step: 20 * minute},
		steady{labels: named("h_bucket", "le", "1"), from: march(2), until: march(2) + hour})...)
	writeBlock(t, a, plain[3], steady{labels: named("h_bucket", "le", "1.0", "site", "replaced"), from: march(2) + hour, until: march(3)})
	addThanos(t, writeBlock(t, b, steady{labels: named("pair"), from: march(1) + 10*minute, until: march(3), step: 20 * minute}),
		`{"labels": {"replica": "1"}}`)

	f := newFakeServer(t)
	var total, read int64
	require.NoError(t, f.run(Options{
		DropLabels: []string{"replica"}, Labels: labels.FromStrings("site", "east"),
		Progress: func(n int64) (func(int64), func()) { total = n; return func(n int64) { read += n }, func() {} },
	}, a, b, a))
	for i := range plain {
		plain[i].labels = append(plain[i].labels, "site", "east")
	}
	require.Equal(t, samplesOf(append(plain,
		steady{labels: named("pair", "site", "east"), from: march(1), until: march(3)},
		steady{labels: named("h_bucket", "le", "1.0", "site", "east"), from: march(2), until: march(3)})...), f.received())
	require.Len(t, f.bundles, 3)
	for i, span := range f.spans() {
		require.Equal(t, span, span.Intersect(dayOf(march(3-i))))
	}
	require.Positive(t, total)
	require.Equal(t, total, read)
}

func fourDays(t *testing.T) (dir string, s steady) {
	t.Helper()
	dir, s = t.TempDir(), steady{labels: named("m"), from: march(1), until: march(5)}
	writeBlock(t, dir, s)
	return dir, s
}

// An import that fails or is interrupted names the time from which another one sends exactly the rest.
func TestResume(t *testing.T) {
	dir, s := fourDays(t)
	for _, cause := range []string{"403 Forbidden", "interrupted"} {
		ctx, cancel := context.WithCancel(t.Context())
		f := newFakeServer(t)
		f.receive = func(all []chunk.Series) int {
			if all[0].Chunks[0].MinT >= march(3) {
				return 0
			}
			if cause == "interrupted" {
				cancel()
			}
			return http.StatusForbidden
		}
		err := f.runContext(ctx, Options{}, dir)
		cancel()
		require.ErrorContains(t, err, cause)
		require.ErrorContains(t, err, "--resume=2024-03-02T23:59:59.999Z")
		require.Contains(t, f.output.String(), "sent 288 samples")

		f.receive = nil
		require.NoError(t, f.run(Options{Resume: new(march(3) - 1)}, dir))
		require.Equal(t, samplesOf(s), f.received())
	}
}

func TestRetentionIsAnnounced(t *testing.T) {
	dir, s := fourDays(t)
	f := newFakeServer(t)
	f.target.Oldest, f.target.OldestRaw, f.target.Retention = march(2)+12*hour, march(4), "1d,5m:2d"
	f.receive = func([]chunk.Series) int { return http.StatusForbidden }
	require.ErrorContains(t, f.run(Options{}, dir), "It is safe to run the import again")
	const dropped = "about 216 samples from 2024-03-01T00:00:00Z to 2024-03-02T11:59:59Z, older than the server's retention (1d,5m:2d)"
	require.Contains(t, f.output.String(), "warning: skipping "+dropped)
	require.Contains(t, f.output.String(), "keeps the samples before 2024-03-04T00:00:00Z only in downsampled form")

	f.receive = nil
	require.ErrorContains(t, f.run(Options{}, dir), "was not imported:\n  - "+dropped)
	s.from = f.target.Oldest
	require.Equal(t, samplesOf(s), f.received())

	f.bundles = nil
	require.NoError(t, f.run(Options{Span: &series.Span{Mint: march(3) + hour, Maxt: march(4) + hour - 1}}, dir))
	s.from, s.until = march(3)+hour, march(4)+hour
	require.Equal(t, samplesOf(s), f.received())
}

// A downsampled block is named and skipped. That is a loss unless raw blocks with the same labels cover its time.
func TestThanosDownsampledBlocks(t *testing.T) {
	dir := t.TempDir()
	first := steady{labels: named("m"), from: march(1), until: march(1) + hour}
	addThanos(t, writeBlock(t, dir, first), `{"labels": {"site": "east"}, "downsample": {"resolution": 0}}`)
	covered := writeBlock(t, dir, first)
	addThanos(t, covered, `{"labels": {"site": "east"}, "downsample": {"resolution": 300000}}`)
	f := newFakeServer(t)
	require.NoError(t, f.run(Options{}, dir))
	require.Contains(t, f.output.String(), "skipping "+covered+", which Thanos has downsampled to 5m")

	alone := writeBlock(t, dir, first)
	addThanos(t, alone, `{"labels": {"site": "west"}, "downsample": {"resolution": 3600000}}`)
	f = newFakeServer(t)
	require.ErrorContains(t, f.run(Options{}, dir), "1 block that Thanos has downsampled, from 2024-03-01T00:00:00Z to 2024-03-01T00:50:00Z")
	require.Contains(t, f.output.String(), "skipping "+alone+", which Thanos has downsampled to 1h")
	first.labels = named("m", "site", "east")
	require.Equal(t, samplesOf(first), f.received())
}

// Corrupt data is listed, up to a limit, and everything else is imported.
func TestListsWhatIsMissing(t *testing.T) {
	dir := t.TempDir()
	of := func(metric string) steady {
		return steady{labels: named(metric), from: march(1), until: march(1) + hour}
	}
	edit(t, filepath.Join(writeBlock(t, dir, of("a"), of("b")), "chunks", "000001"), func(b []byte) []byte { b[15] ^= 1; return b })
	edit(t, filepath.Join(writeBlock(t, dir, of("c")), "meta.json"), func(b []byte) []byte { return b[:len(b)-1] })
	f := newFakeServer(t)
	err := f.run(Options{}, dir)
	require.ErrorContains(t, err, `a chunk of {__name__="a"}, from 2024-03-01T00:00:00Z to 2024-03-01T00:50:00Z: the checksum is wrong`)
	require.ErrorContains(t, err, "the file is truncated")
	require.Equal(t, samplesOf(of("b")), f.received())

	var many []steady
	for i := range maxListed + 10 {
		many = append(many, of(fmt.Sprint("m", i)))
	}
	edit(t, filepath.Join(writeBlock(t, dir, many...), "chunks", "000001"), func(b []byte) []byte { return b[:8] })
	require.ErrorContains(t, newFakeServer(t).run(Options{}, dir), "\n  - 12 more chunks")
}

func TestPlan(t *testing.T) {
	span := func(from, until int64) series.Span { return series.Span{Mint: from, Maxt: until - 1} }
	require.Empty(t, plan(nil))
	require.Equal(t, []series.Span{
		span(-hour, 0), span(0, 24*hour),
		span(march(1), march(32)),
		span(march(32), march(33)), span(march(33), march(34)),
		span(march(40), march(40)+hour),
	}, plan([]extent{
		{Span: span(march(40), march(40)+hour)},
		{Span: span(march(3), march(20)), downsampled: true},
		{Span: span(march(32), march(33)), downsampled: true},
		{Span: span(march(31), march(33)+hour)},
		{Span: span(-hour, hour)},
	}))
}

func TestServerWithoutTheEndpoint(t *testing.T) {
	dir, _ := fourDays(t)
	f := newFakeServer(t)
	f.foreign = true
	require.ErrorIs(t, f.run(Options{}, dir), bulk.ErrUnsupported)
	require.Empty(t, f.writes)
}
