package export

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/tsdbutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/exportapi"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

var staleMarker = math.Float64frombits(value.StaleNaN)

func number(i int) float64 { return float64(i) }

func TestRawSamplesAreExact(t *testing.T) {
	odd := []float64{staleMarker, math.Float64frombits(0x7ff8_0000_dead_beef), math.Copysign(0, -1), math.Inf(1), 0.1}
	histograms := func(set func(s *series.Sample, i int64)) []series.Sample {
		const resetEvery = 50
		samples := every(10*time.Minute, 2*day, func(int) float64 { return 0 })
		for i := range samples {
			set(&samples[i], int64(i%resetEvery))
		}
		samples[7] = series.Sample{T: samples[7].T, H: &histogram.Histogram{Sum: staleMarker}}
		return samples
	}
	want := map[string][]series.Sample{
		"odd":     every(time.Minute, 2*day, func(i int) float64 { return odd[i%len(odd)] }),
		"integer": histograms(func(s *series.Sample, i int64) { s.H = tsdbutil.GenerateTestHistogram(i) }),
		"float":   histograms(func(s *series.Sample, i int64) { s.FH = tsdbutil.GenerateTestFloatHistogram(i) }),
		"gauge":   histograms(func(s *series.Sample, i int64) { s.H = tsdbutil.GenerateTestGaugeHistogram(i) }),
		"custom":  histograms(func(s *series.Sample, i int64) { s.H = tsdbutil.GenerateTestCustomBucketsHistogram(i) }),
	}
	data := &store{}
	for name, samples := range want {
		data.add(t, metric(name), 0, samples)
	}

	started := every(time.Minute, time.Hour, number)
	for i := range started {
		started[i].ST = firstDay.UnixMilli() - 1
	}
	data.add(t, metric("started"), 0, started)
	want["started"] = every(time.Minute, time.Hour, number)
	data.add(t, series.FromStrings("__name__", "steps", series.TemporalityLabel, series.Delta), 0, started)

	s := serve(t, data, 2)
	require.NoError(t, Run(t.Context(), s.opts))
	require.Len(t, blocksIn(t, s.opts.Dir), 2)
	got := readBlocks(t, s.opts.Dir)
	require.Len(t, got, len(want))
	for name, samples := range want {
		requireSamples(t, samples, got[metric(name).String()], name)
	}
	require.Contains(t, s.out.String(), "exporting from 2024-03-01T00:00:00Z")
	require.Contains(t, s.out.String(), "wrong rates from them: steps.")
}

func TestSelectorsAndTimes(t *testing.T) {
	data, samples := &store{}, every(time.Hour, 3*day, number)
	for _, name := range []string{"a", "b", "c"} {
		data.add(t, metric(name), 0, samples)
	}
	s := serve(t, data, 3)
	s.opts.Selectors = []string{`a`, `{__name__=~"a|b"}`}
	s.opts.Start, s.opts.End = firstDay.Add(20*time.Hour), firstDay.Add(30*time.Hour)
	require.NoError(t, Run(t.Context(), s.opts))
	want := samples[20:31]
	require.Equal(t, map[string][]series.Sample{metric("a").String(): want, metric("b").String(): want}, readBlocks(t, s.opts.Dir))
}

func TestWarningAboutTheHeadOfPrometheus(t *testing.T) {
	for age, warns := range map[time.Duration]bool{headDuration - time.Minute: true, headDuration + time.Minute: false} {
		s := serve(t, &store{}, 1)
		s.opts.End = time.Now().Add(-age)
		require.NoError(t, Run(t.Context(), s.opts))
		require.Equal(t, warns, strings.Contains(s.out.String(), "write-ahead log"), age)
	}
}

// fleet returns a store with series of two days, and their samples.
func fleet(t *testing.T, count int) (*store, map[string][]series.Sample) {
	data, want := &store{}, map[string][]series.Sample{}
	for i := range count {
		ls := series.FromStrings("__name__", "up", "instance", strconv.Itoa(i))
		want[ls.String()] = every(day, 2*day, number)
		data.add(t, ls, 0, want[ls.String()])
	}
	return data, want
}

func TestMoreSeriesThanAResponseHolds(t *testing.T) {
	const beyondLimit = 20_001
	data, want := fleet(t, beyondLimit)
	s := serve(t, data, 0)
	require.NoError(t, Run(t.Context(), s.opts))
	require.Len(t, blocksIn(t, s.opts.Dir), 1)
	require.Len(t, readBlocks(t, s.opts.Dir), len(want))
}

// The export is interrupted at each of its requests in turn, while its days are divided into several blocks.
func TestResumption(t *testing.T) {
	const shardsNeeded, seriesPerBlock = 4, 15
	data, want := fleet(t, 40)
	s := serve(t, data, 1)
	s.opts.BlockMemory = seriesPerBlock * (seriesMemory + symbolMemory)

	runs := 0
	for complete := false; !complete; runs++ {
		ctx, interrupt := context.WithCancel(t.Context())
		var answered atomic.Int64
		allowed := int64(runs)
		s.intercept = func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			switch shards, _ := strconv.Atoi(r.FormValue("shards")); {
			case shards < shardsNeeded:
				http.Error(w, "too large", http.StatusUnprocessableEntity)
			case answered.Add(1) > allowed:
				interrupt()
				http.Error(w, "too late", http.StatusServiceUnavailable)
			default:
				next.ServeHTTP(w, r)
			}
		}
		err := Run(ctx, s.opts)
		interrupt()
		if complete = err == nil; !complete {
			require.ErrorContains(t, err, "interrupted\nThe export is incomplete from")
		}
	}
	require.Greater(t, runs, 3)
	blocks := blocksIn(t, s.opts.Dir)
	require.Greater(t, len(blocks), 2)
	require.Equal(t, want, readBlocks(t, s.opts.Dir))

	// A process was killed before it renamed a saved block, and another while it wrote one.
	require.NoError(t, os.Rename(blocks[0], blocks[0]+temporarySuffix))
	unfinished := filepath.Join(s.opts.Dir, ulid.Make().String()+temporarySuffix)
	require.NoError(t, os.MkdirAll(filepath.Join(unfinished, "chunks"), 0o777))
	require.NoError(t, Run(t.Context(), s.opts))
	require.Equal(t, blocks, blocksIn(t, s.opts.Dir))
	require.NoDirExists(t, unfinished)
	require.Equal(t, want, readBlocks(t, s.opts.Dir))
}

func TestBadResponses(t *testing.T) {
	type handler = func(w http.ResponseWriter, r *http.Request, next http.Handler)
	change := func(write func(w http.ResponseWriter, body []byte)) handler {
		return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			whole := httptest.NewRecorder()
			next.ServeHTTP(whole, r)
			w.Header().Set(api.ChecksumHeader, whole.Header().Get(api.ChecksumHeader))
			write(w, whole.Body.Bytes())
		}
	}
	status := func(code int) handler {
		return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { http.Error(w, "refused", code) }
	}
	for name, c := range map[string]struct {
		handle    handler
		want      string
		temporary bool
	}{
		"cut connection": {change(func(w http.ResponseWriter, body []byte) {
			w.Header().Set("Content-Length", strconv.Itoa(len(body)))
			_, _ = w.Write(body[:len(body)/2])
		}), "unexpected EOF", true},
		"cut by a proxy": {change(func(w http.ResponseWriter, body []byte) { _, _ = w.Write(body[:len(body)/2]) }), "incomplete or damaged", true},
		"empty":          {change(func(http.ResponseWriter, []byte) {}), "incomplete or damaged", true},
		"flipped bit": {change(func(w http.ResponseWriter, body []byte) {
			body[len(body)-1] ^= 1
			_, _ = w.Write(body)
		}), "incomplete or damaged", true},
		"unavailable":      {status(http.StatusServiceUnavailable), "status 503: refused", true},
		"overloaded":       {status(http.StatusTooManyRequests), "status 429: refused", true},
		"forbidden":        {status(http.StatusForbidden), "status 403: refused", false},
		"earlier release":  {status(http.StatusNotFound), "upgrade it", false},
		"always too large": {status(http.StatusUnprocessableEntity), "shorter --block-duration", false},
	} {
		t.Run(name, func(t *testing.T) {
			data, want := fleet(t, 3)
			s := serve(t, data, 1)
			s.intercept = c.handle
			require.ErrorContains(t, Run(t.Context(), s.opts), c.want)
			require.Empty(t, blocksIn(t, s.opts.Dir))
			if !c.temporary {
				require.NotContains(t, s.out.String(), "retrying")
				return
			}

			var requests atomic.Int64
			s.intercept = func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				if requests.Add(1)%2 == 1 {
					c.handle(w, r, next)
				} else {
					next.ServeHTTP(w, r)
				}
			}
			require.NoError(t, Run(t.Context(), s.opts))
			require.Equal(t, want, readBlocks(t, s.opts.Dir))
		})
	}
}

func TestLostSamples(t *testing.T) {
	data, want := fleet(t, 3)
	s := serve(t, data, 1)
	s.intercept = func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		w.Header().Set(api.MissingHeader, "a node was removed")
		next.ServeHTTP(w, r)
	}
	require.ErrorContains(t, Run(t.Context(), s.opts), "a node was removed; add --allow-missing")

	s.opts.AllowMissing = true
	require.NoError(t, Run(t.Context(), s.opts))
	require.Equal(t, want, readBlocks(t, s.opts.Dir))
	require.Contains(t, s.out.String(), "which the export lacks too: a node was removed")
	require.Contains(t, s.out.String(), "The export is partial")

	// The export stays partial when the server no longer reports the loss.
	s.intercept = nil
	require.NoError(t, Run(t.Context(), s.opts))
	s.opts.AllowMissing = false
	require.ErrorContains(t, Run(t.Context(), s.opts), "a node was removed; add --allow-missing to keep it")
	require.NotContains(t, s.out.String(), "is complete")
}

func TestDaysMissingBeforeTheOldestSample(t *testing.T) {
	data, want := fleet(t, 3)
	s := serve(t, data, 1)
	copiedFrom := firstDay.AddDate(0, 0, -10)
	s.lookupLacks = coverage.Lacking(coverage.Missing{Cause: coverage.Copying, Mint: math.MinInt64, Maxt: copiedFrom.UnixMilli() - 1})
	require.ErrorContains(t, Run(t.Context(), s.opts), "add --allow-missing")

	later := s.opts
	later.Dir, later.Start = t.TempDir(), copiedFrom
	require.NoError(t, Run(t.Context(), later))
	require.NotContains(t, s.out.String(), "lacks")

	s.opts.AllowMissing = true
	require.NoError(t, Run(t.Context(), s.opts))
	require.Equal(t, want, readBlocks(t, s.opts.Dir))
	require.Contains(t, s.out.String(), "has yet to copy")
}

func TestUnsuitableDirectories(t *testing.T) {
	for name, c := range map[string]struct {
		change func(t *testing.T, s *server)
		want   string
	}{
		"other selectors": {func(_ *testing.T, s *server) { s.opts.Selectors = []string{"up"} }, `another export, with --match=[] instead of --match=["up"]`},
		"other end":       {func(_ *testing.T, s *server) { s.opts.End = time.Time{} }, `--end="2024-03-02T00:00:00Z" instead of --end=""`},
		"other user":      {func(_ *testing.T, s *server) { s.user = `{"name": "shop"}` }, `the user "" instead of the user "shop"`},
		"other scope":     {func(_ *testing.T, s *server) { s.user = `{"scope": "{a=\"b\"}"}` }, `the scope "" instead of`},
		"foreign block": {func(t *testing.T, s *server) {
			require.NoError(t, os.Mkdir(filepath.Join(s.opts.Dir, ulid.Make().String()), 0o777))
		}, "which is not part of an export"},
		"removed block": {func(t *testing.T, s *server) {
			require.NoError(t, os.RemoveAll(blocksIn(t, s.opts.Dir)[0]))
		}, "is gone; put it back"},
		"removed state": {func(t *testing.T, s *server) {
			require.NoError(t, os.Remove(filepath.Join(s.opts.Dir, stateName)))
		}, "which is not part of an export"},
		"damaged state": {func(t *testing.T, s *server) {
			require.NoError(t, os.Truncate(filepath.Join(s.opts.Dir, stateName), 10))
		}, "export again to an empty directory"},
		"running export": {func(t *testing.T, s *server) {
			d, _, err := openDirectory(s.opts.Dir)
			require.NoError(t, err)
			t.Cleanup(d.close)
		}, "is another export writing to it?"},
	} {
		t.Run(name, func(t *testing.T) {
			data, _ := fleet(t, 1)
			s := serve(t, data, 1)
			require.NoError(t, Run(t.Context(), s.opts))
			c.change(t, s)
			require.ErrorContains(t, Run(t.Context(), s.opts), c.want)
		})
	}

	t.Run("foreign directory stays as it is", func(t *testing.T) {
		s := serve(t, &store{}, 1)
		require.NoError(t, os.Mkdir(filepath.Join(s.opts.Dir, "wal"), 0o777))
		require.ErrorContains(t, Run(t.Context(), s.opts), "contains wal, which is not part of an export")
		entries, err := os.ReadDir(s.opts.Dir)
		require.NoError(t, err)
		require.Len(t, entries, 1)
	})
}

func TestInvalidOptions(t *testing.T) {
	tomorrow := time.Now().Add(day)
	for want, opts := range map[string]Options{
		"is not a series selector": {Selectors: []string{"rate(up[5m])"}},
		"--block-duration must be": {BlockDuration: 5 * time.Hour},
		"--start is in the future": {Start: tomorrow},
		"--end is in the future":   {End: tomorrow},
		"--start is after --end":   {Start: firstDay.Add(time.Second), End: firstDay},
	} {
		require.ErrorContains(t, Run(t.Context(), opts), want)
	}
}

func FuzzState(f *testing.F) {
	f.Add(fmt.Appendf(nil, `{"version": 1, "end": 5, "cursor": {"time": 1, "shard": 4}, "blocks": [%q]}`, ulid.ULID{}))
	f.Fuzz(func(t *testing.T, text []byte) {
		s, err := decodeState(text)
		if err != nil {
			return
		}
		p := exportapi.NewPager()
		require.LessOrEqual(t, s.Cursor.Shard+p.Next(s.Cursor.Shard), api.MaxExportShards)
		require.NotEmpty(t, s.summary())
	})
}

func FuzzSpoolRecord(f *testing.F) {
	oneEmptyChunk := []byte{1, 2, 4, 1, 2, 0, 0}
	f.Add(oneEmptyChunk)
	f.Fuzz(func(t *testing.T, record []byte) {
		metas, _ := decodeRecord(record)
		require.LessOrEqual(t, len(metas), len(record))
	})
}
