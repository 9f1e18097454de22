package bulk

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/tsdbutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func resultOf(t testing.TB, w *httptest.ResponseRecorder) Result {
	t.Helper()
	var r envelope.Of[*Result]
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &r))
	require.NotNil(t, r.Data, w.Body)
	return *r.Data
}

func rejectedByID(r Result) map[string]int64 {
	counts := map[string]int64{}
	for _, rej := range r.Rejected {
		counts[strings.TrimPrefix(rej.ID, "err-barograph-")] = rej.Samples
	}
	return counts
}

func built(t testing.TB, n int, sample func(i int64) series.Sample) []chunk.Chunk {
	var b chunk.Builder
	from := yesterday().UnixMilli()
	for i := range int64(n) {
		s := sample(i)
		s.T = from + i*15_000 + i*i%7
		require.NoError(t, b.Append(s))
	}
	return b.Close(nil)
}

func downsampled(t testing.TB, chunks []chunk.Chunk, width time.Duration) []chunk.Chunk {
	out, err := chunk.Downsample(nil, chunks, width.Milliseconds())
	require.NoError(t, err)
	require.True(t, out[0].Downsampled())
	return out
}

// allEncodings returns a chunk of each encoding.
func allEncodings(t testing.TB) (all []chunk.Chunk) {
	for _, st := range []int64{0, 1} {
		for _, sample := range []func(int64) series.Sample{
			func(i int64) series.Sample { return series.Sample{ST: st, V: float64(i * i % 31)} },
			func(i int64) series.Sample { return series.Sample{ST: st, H: tsdbutil.GenerateTestHistogram(i)} },
			func(i int64) series.Sample {
				return series.Sample{ST: st, H: tsdbutil.GenerateTestCustomBucketsHistogram(i)}
			},
			func(i int64) series.Sample { return series.Sample{ST: st, FH: tsdbutil.GenerateTestFloatHistogram(i)} },
		} {
			raw := built(t, 100, sample)
			recoded, err := chunk.Recode(nil, raw)
			require.NoError(t, err)
			all = append(append(all, raw...), recoded...)
			if st == 0 {
				all = append(all, downsampled(t, raw, 5*time.Minute)...)
			}
		}
	}
	seen := map[chunk.Encoding]bool{}
	for _, c := range all {
		seen[c.Enc] = true
	}
	require.Len(t, seen, 10)
	return all
}

func TestAllEncodingsAreAccepted(t *testing.T) {
	n := newWorld(t, 1, 0, limit.Options{}).nodes[0]
	var all []chunk.Series
	for i, c := range allEncodings(t) {
		all = append(all, named(fmt.Sprint("m", i), c))
	}
	// The format allows counts that do not add up.
	all = append(all, named("odd", built(t, 1, func(int64) series.Sample { return series.Sample{H: &histogram.Histogram{Count: 5, Sum: 1}} })...))
	got := n.post(t, encode(t, all...))
	require.Equal(t, http.StatusOK, got.Code, got.Body)
	n.requireHas(t, all...)
	require.JSONEq(t, fmt.Sprintf(`{"status":"success","data":{"samples":%d,"rejected":[]}}`, len(n.samples)), got.Body.String())
	require.Equal(t, http.StatusOK, n.post(t, encode(t)).Code, "an empty bundle")
}

func TestBadPartsCostOnlyThemselves(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 0, limit.Options{LabelsPerSeries: 2, LabelNameBytes: 10, LabelValueBytes: 10, HistogramBuckets: 5})
		now := time.Now()
		good, later := floats(yesterday(), 10), floats(yesterday().Add(2*time.Hour), 10)
		truncated := floats(yesterday().Add(time.Hour), 20)
		truncated.Data = truncated.Data[:len(truncated.Data)-1]
		counters := built(t, 100, func(i int64) series.Sample { return series.Sample{V: float64(i)} })
		misdated := counters[0]
		misdated.MinT--
		histograms := built(t, 3, func(i int64) series.Sample { return series.Sample{H: tsdbutil.GenerateTestHistogram(i)} })
		windows := downsampled(t, counters, 7*time.Minute)
		oldest := now.Add(-testRetention)

		got := w.nodes[0].post(t, encode(t,
			named("corrupt", good, truncated, later),
			named("misdated", misdated),
			named("width", windows...),
			named("buckets", histograms...), // A backup may have histograms from before the limit was lowered.
			named("old", floats(oldest.Add(-time.Hour), 2), floats(oldest.Add(-3*time.Minute), 10), floats(oldest.Add(-time.Minute), 1)),
			named("new", floats(now.Add(5*time.Minute), 10)),
			named("far too long", good),
			named("\xff", good),
			seriesOf(series.FromStrings("job", "a"), good),
			seriesOf(series.FromStrings("__name__", "m", "a", "1", "b", "2"), good),
			seriesOf(series.FromStrings("__name__", "m", "far too long", "1"), good),
		))
		require.Equal(t, http.StatusBadRequest, got.Code)
		r := resultOf(t, got)
		require.Equal(t, map[string]int64{
			"bad-chunk": 20 + 100 + chunk.CountSamples(windows), "too-old": 2 + 3 + 1, "too-new": 4, "label-value-too-long": 10,
			"invalid-utf8": 10, "no-metric-name": 10, "too-many-labels": 10, "label-name-too-long": 10,
		}, rejectedByID(r))
		require.EqualValues(t, 20+3+7+6, r.Samples)
		require.Equal(t, `1999-12-01T23:00:00Z is older than the retention of 1d,5m:30d: series {__name__="old"}`, r.rejection(ingest.TooOld.ID()).First)
		for _, n := range w.nodes {
			n.requireHas(t, named("corrupt", good, later), named("buckets", histograms...), named("old", floats(oldest, 7)),
				named("new", floats(now.Add(5*time.Minute), 6)))
		}
		m := w.nodes[0].handler.metrics
		require.EqualValues(t, r.Samples, testutil.ToFloat64(m.accepted))
		require.Len(t, r.Rejected, len(rejectionReasons)-2) // The request has no scope, and there are no retention rules.
		for _, why := range rejectionReasons {
			require.EqualValues(t, rejectedByID(r)[why.Name()], testutil.ToFloat64(m.rejected.WithLabelValues(why.Name())))
		}
	})
}

func TestBadRequests(t *testing.T) {
	body := encode(t, fleet(2000)...)
	for name, tc := range map[string]struct {
		limits        limit.Options
		header, value string
		body          []byte
		want          ingest.Reason
	}{
		"text":      {body: []byte("up 1\n"), want: ingest.BadMessage},
		"truncated": {body: body[:len(body)/2], want: ingest.BadMessage},
		"type":      {header: "Content-Type", value: "text/plain", body: body, want: ingest.BadContentType},
		"encoding":  {header: "Content-Encoding", value: "gzip", body: body, want: ingest.BadContentEncoding},
		"body":      {limits: limit.Options{BodyBytes: 100}, body: body, want: ingest.BodyTooLarge},
		"decoded":   {limits: limit.Options{DecodedBytes: 100_000}, body: body, want: ingest.DecodedTooLarge},
		"in flight": {limits: limit.Options{InFlightBytes: 200_000, DecodedBytes: 1 << 20}, body: body, want: ingest.DecodedTooLarge},
	} {
		t.Run(name, func(t *testing.T) {
			n, w := newWorld(t, 1, 0, tc.limits).nodes[0], httptest.NewRecorder()
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, Path, strings.NewReader(string(tc.body)))
			r.Header.Set(tc.header, tc.value)
			n.ServeHTTP(w, r)
			require.Equal(t, tc.want.Status(), w.Code)
			require.Contains(t, w.Body.String(), tc.want.ID())
			require.Empty(t, n.samples)
			release, err := n.limits.Reserve(n.limits.Options().InFlightBytes)
			require.NoError(t, err, "the request has released its memory")
			release()
		})
	}
}

// clock is a limit.Clock that differs from those of other nodes.
type clock time.Duration

func (clock) Now() time.Time { return time.Now() }

func (c clock) Times(context.Context) (earliest, latest time.Time) {
	return time.Now(), time.Now().Add(time.Duration(c))
}

func TestClockInDoubt(t *testing.T) {
	n := newWorld(t, 1, 0, limit.Options{}).nodes[0]
	n.limits.SetClock(clock(2 * time.Hour))
	got := n.post(t, encode(t, named("m", floats(time.Now().Add(time.Hour), 1))))
	require.Equal(t, http.StatusServiceUnavailable, got.Code)
	require.Contains(t, got.Body.String(), ingest.ClockInDoubt.ID())
	got = n.post(t, encode(t, named("m", floats(time.Now().Add(3*time.Hour), 1))))
	require.Equal(t, map[string]int64{"too-new": 1}, rejectedByID(resultOf(t, got)))
}

func TestImportsYieldToWaitingWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const work = 100 * time.Millisecond
		n, body := newWorld(t, 1, 0, limit.Options{}).nodes[0], encode(t, fleet(1)...)
		n.onStore = func(context.Context) error {
			time.Sleep(work)
			return nil
		}
		for _, slowdown := range []int{1, 10, 10, 1} {
			n.handler.opts.Slowdown = func() int { return slowdown }
			began := time.Now()
			require.Equal(t, http.StatusOK, n.post(t, body).Code)
			require.Equal(t, time.Duration(slowdown)*work, time.Since(began))
		}
	})
}

func TestConcurrentRequestsAreLimited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, body := newWorld(t, 1, 0, limit.Options{}).nodes[0], encode(t, fleet(1)...)
		n.onStore = func(context.Context) error {
			time.Sleep(2 * queueTimeout)
			return nil
		}
		statuses := make([]int, maxRequests+1)
		var requests sync.WaitGroup
		for i := range statuses {
			requests.Go(func() { statuses[i] = n.post(t, body).Code })
		}
		requests.Wait()
		slices.Sort(statuses)
		require.Equal(t, append(slices.Repeat([]int{http.StatusOK}, maxRequests), http.StatusServiceUnavailable), statuses)
	})
}

// mutate damages the data or the header of a chunk.
func mutate(rng *rand.Rand, c chunk.Chunk) chunk.Chunk {
	c.Data = slices.Clone(c.Data)
	for range 1 + rng.IntN(3) {
		at := rng.IntN(1 + rng.IntN(len(c.Data))) // Headers and layouts come first.
		switch rng.IntN(12) {
		case 0:
			c.Data = c.Data[:at+1]
		case 1:
			c.Samples += rng.IntN(5) - 2
		case 2:
			c.MinT -= 1 << rng.IntN(63)
		case 3:
			c.MaxT += 1 << rng.IntN(62)
		case 4:
			c.Enc = chunk.Encoding(rng.IntN(20))
		case 5:
			c.Data = slices.Insert(c.Data, at, slices.Repeat([]byte{0xff}, 1+rng.IntN(9))...)
		default:
			c.Data[at] ^= 1 << rng.IntN(8)
		}
	}
	return c
}

// FuzzCorruptChunks sends damaged chunks to a real storage. Whatever is accepted must be stored, merged and downsampled.
func FuzzCorruptChunks(f *testing.F) {
	f.Add(uint64(1))
	f.Add(uint64(150)) // It has custom buckets without bounds.
	f.Fuzz(func(t *testing.T, seed uint64) {
		rng, originals := rand.New(rand.NewPCG(seed, 0)), allEncodings(t)
		db, err := storage.Open("db", storage.Options{
			FS: vfs.NewMem(), Retention: time.Hour, Tiers: []storage.Tier{{Width: 15 * time.Minute, Retention: testRetention}},
		})
		require.NoError(t, err)
		defer db.Close()
		n := newWorld(t, 1, 0, limit.Options{}).nodes[0]
		n.handler.cluster.opts.Backfill = func(ctx context.Context, all []chunk.Series, _ func(series.Fingerprint, chunk.LeftOut)) error {
			_, err := db.Backfill(ctx, all, nil)
			return err
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		s := clientOf(n).NewSender(t.Context(), SenderOptions{Retrying: func(err error) { t.Error(err) }, RetryTimeout: time.Millisecond})
		defer s.Close()
		for range 2 {
			for i := range 1500 { // Several chunks of a series overlap.
				require.NoError(t, s.Add(named(fmt.Sprint("m", i%700), mutate(rng, originals[rng.IntN(len(originals))]))))
			}
			require.NoError(t, s.Flush())
		}
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(256<<20))
		require.Positive(t, s.Result().Samples)
		require.Positive(t, rejectedByID(s.Result())["bad-chunk"])

		require.NoError(t, db.Downsample(t.Context()))
		set, err := db.Select(t.Context(), series.Selector{Mint: 0, Maxt: time.Now().Add(time.Hour).UnixMilli()})
		require.NoError(t, err)
		defer set.Close()
		for set.Next() {
			it := chunk.NewIterator(set.At().Chunks)
			for it.Next() != chunkenc.ValNone {
				it.Sample()
			}
			require.NoError(t, it.Err())
		}
		require.NoError(t, set.Err())
	})
}
