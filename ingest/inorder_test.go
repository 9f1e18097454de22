package ingest_test

import (
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// times returns the timestamps of the floats and histograms of a series, sorted.
func (s *fakeStore) times(ls series.Labels) []int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.Collect(maps.Keys(s.samples[string(ls)]))
	for _, h := range s.hists {
		if s.labels[h.Ref] == string(ls) {
			all = append(all, h.T)
		}
	}
	slices.Sort(all)
	return all
}

func (s *fakeStore) newest(ls series.Labels) int64 {
	return slices.Max(append(s.times(ls), math.MinInt64))
}

// point is a sample of the series m.
type point struct {
	t, start          int64
	marked, histogram bool
}

func batchOfPoints(points ...point) *ingest.Batch {
	b, source := &ingest.Batch{}, pairsSource{}
	for _, p := range points {
		source = append(source, pairs("__name__", "m"))
		run := ingest.Run{Key: rawKey(source[0]), InOrderOnly: p.marked}
		run.Floats.From, run.Histograms.From = uint32(len(b.Times)), uint32(len(b.Histograms))
		if p.histogram {
			b.Histograms = append(b.Histograms, frame.Histogram{T: p.t, ST: p.start, H: &histogram.Histogram{}})
		} else {
			b.Times, b.Values, b.Starts = append(b.Times, p.t), append(b.Values, 1), append(b.Starts, p.start)
		}
		run.Floats.To, run.Histograms.To = uint32(len(b.Times)), uint32(len(b.Histograms))
		b.Runs = append(b.Runs, run)
	}
	b.Source = source
	return b
}

func TestSupersededSamplesAreDropped(t *testing.T) {
	m := series.FromStrings("__name__", "m")
	for name, c := range map[string]struct {
		points []point
		want   []int64
	}{
		"a late sample":                    {[]point{{t: 20}, {t: 10}}, []int64{10, 20}},
		"a marker in order":                {[]point{{t: 10}, {t: 20, marked: true}, {t: 30}}, []int64{10, 20, 30}},
		"a late marker":                    {[]point{{t: 10}, {t: 30}, {t: 20, marked: true}, {t: 25}}, []int64{10, 25, 30}},
		"a late marker of a histogram":     {[]point{{t: 30, histogram: true}, {t: 20, marked: true}}, []int64{30}},
		"zeros in order":                   {[]point{{t: 20, start: 10}, {t: 40, start: 30}}, []int64{10, 20, 30, 40}},
		"a late zero":                      {[]point{{t: 30, start: 10}, {t: 40, start: 20}, {t: 50, start: 20}}, []int64{10, 30, 40, 50}},
		"a late sample with a start":       {[]point{{t: 30}, {t: 20, start: 10}}, []int64{20, 30}},
		"a late zero of a histogram":       {[]point{{t: 30, start: 10, histogram: true}, {t: 40, start: 20, histogram: true}}, []int64{10, 30, 40}},
		"a zero at a histogram's own time": {[]point{{t: 30, histogram: true}, {t: 40, start: 30, histogram: true}}, []int64{30, 40}},
	} {
		for _, size := range []int{1, len(c.points)} {
			s := newFakeStore()
			w := newWriter(t, s, ingest.Options{StartTimestampZero: true, Newest: s.newest})
			for points := range slices.Chunk(c.points, size) {
				require.Empty(t, write(t, w, batchOfPoints(points...)).Rejections, name)
			}
			require.Equal(t, c.want, s.times(m), "%s, in batches of %d", name, size)
		}
	}
}

// The coordinator may have stored a marker that no other replica has.
func TestRetriedMarkerIsWrittenAgain(t *testing.T) {
	s := newFakeStore()
	w := newWriter(t, s, ingest.Options{Newest: s.newest})
	for range 2 {
		require.Equal(t, 1, write(t, w, batchOfPoints(point{t: 20, marked: true})).Written.Samples)
	}
}

func TestMarkerStaysMarkedWhenItsSeriesIsLookedUpAgain(t *testing.T) {
	s, m := newFakeStore(), series.FromStrings("__name__", "m")
	w := newWriter(t, s, ingest.Options{Newest: func(series.Labels) int64 { return int64(s.created) * 15 }})
	write(t, w, batchOfPoints(point{t: 10}))
	s.forget(string(m))
	write(t, w, batchOfPoints(point{t: 20, marked: true}))
	require.Equal(t, []int64{10}, s.times(m))
}

func TestZeroIsWrittenByTheRetryOfAFailedWrite(t *testing.T) {
	s, now := newFakeStore(), time.Now().UnixMilli()
	w := newWriter(t, s, ingest.Options{StartTimestampZero: true, Newest: s.newest})
	write(t, w, batchOfPoints(point{t: now - 2}))
	s.err = errFake
	_, err := w.Append(t.Context(), batchOfPoints(point{t: now, start: now - 1}))
	require.ErrorIs(t, err, errFake)
	s.err = nil
	write(t, w, batchOfPoints(point{t: now, start: now - 1}))
	require.Equal(t, []int64{now - 2, now - 1, now}, s.times(series.FromStrings("__name__", "m")))
}
