package querier_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// These tests use real storage, which also has windows of a day.

const (
	hourMillis, wholeDay = int64(3_600_000), int64(24 * 3_600_000)
	tieredRawDays        = 10
)

var tierWidths = []time.Duration{5 * time.Minute, 15 * time.Minute, time.Hour}

// tierBorder returns the midnight before which samples are downsampled.
func tierBorder() int64 { return (time.Now().UnixMilli()/wholeDay - tieredRawDays - 1) * wholeDay }

// newTieredPair stores each list of samples under its name.
func newTieredPair(t *testing.T, width time.Duration, samples map[string][]series.Sample) *downsampledPair {
	var all []chunk.Series
	for name, list := range samples {
		ls := series.FromStrings("__name__", name)
		chunks, _ := chunksOf(t, list, math.MinInt64)
		all = append(all, chunk.Series{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks})
	}
	sortSeries(all)

	db, err := storage.Open("data", storage.Options{
		FS: vfs.NewMem(), Retention: tieredRawDays * 24 * time.Hour, Tiers: []storage.Tier{{Width: width, Retention: 400 * 24 * time.Hour}},
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	_, err = db.Backfill(t.Context(), all, nil)
	require.NoError(t, err)
	require.Contains(t, db.Extent().Oldest, width)

	opts := querier.Options{Features: []string{"promql-experimental-functions"}}
	return &downsampledPair{t: t, raw: openChurnEngine(t, &fixedStore{series: all}, opts), engines: []*querier.Engine{openChurnEngine(t, db, opts)}}
}

// steadyPod is a counter or a histogram that is reset once, and ends with a stale marker as a scraper writes it.
func steadyPod(from, to, interval int64, isNative bool) (samples []series.Sample) {
	at, v := from+7000, 0.0
	for ; at < to; at += interval {
		if int64(len(samples)) == (to-from)/interval/3 {
			v = 0
		}
		v++
		s := series.Sample{T: at, V: v}
		if isNative {
			s = series.Sample{T: at, FH: nativeOf(v, false)}
		}
		samples = append(samples, s)
	}
	return append(samples, series.Sample{T: at, V: staleMarker})
}

func TestAccuracyInEachTier(t *testing.T) {
	testenv.NoRace(t)
	for _, width := range tierWidths {
		bubble.Test(t, func(t *testing.T) {
			border, samples := tierBorder(), map[string][]series.Sample{}
			for _, interval := range []int64{15_000, 120_000} {
				for suffix, isNative := range map[string]bool{"total": false, "seconds": true} {
					samples[fmt.Sprint("ended", interval, "_", suffix)] = steadyPod(border-58*hourMillis, border-26*hourMillis, interval, isNative)
					samples[fmt.Sprint("crossing", interval, "_", suffix)] = steadyPod(border-15*hourMillis, border+5*hourMillis, interval, isNative)
				}
			}

			p := newTieredPair(t, width, samples)
			for _, f := range downsampledForms(t) {
				if f.accuracy == pointwise && f.name != "selector" {
					continue
				}
				for metric := range samples {
					p.checkTiered(f, metric, wholeDay, wholeDay)
					p.checkTiered(f, metric, wholeDay, wholeDay+scrape)
					p.checkTiered(f, metric, 2*hourMillis, 2*hourMillis)
				}
			}
		})
	}
}

func (p *downsampledPair) checkTiered(f form, metric string, step, length int64) {
	expr := strings.NewReplacer("$v", metric, "$r", metric+"["+duration(length)+"]").Replace(f.text)
	s := steps{start: tierBorder() - 3*wholeDay, end: tierBorder() + 2*wholeDay, step: step}
	raw, got := p.ask(p.raw, expr, s), p.ask(p.engines[0], expr, s)

	isExact := f.accuracy == pointwise || f.accuracy != inexact && length == step && strings.HasSuffix(metric, "total")
	if isExact {
		require.Empty(p.t, got.notes, expr)
	}
	if f.accuracy == exact {
		require.NotContains(p.t, strings.Join(got.notes, " "), "values are missing", expr)
	}
	if len(got.notes) == 0 {
		require.Empty(p.t, got.differsFrom(raw, math.MinInt64), expr)
	}
	if f.name == "rate" || f.name == "increase" {
		require.Empty(p.t, closeTo(0.02)(raw, got), expr)
	}
}

func TestMissedScrapesAtBordersAreNotTheInterval(t *testing.T) {
	const interval = 30_000
	bubble.Test(t, func(t *testing.T) {
		from := tierBorder() - wholeDay
		missing := func(hours int64, withMarkers bool) (samples []series.Sample) {
			for at := from + 7000; at < from+hours*hourMillis; at += interval {
				if at%hourMillis < hourMillis-interval {
					samples = append(samples, series.Sample{T: at, FH: nativeOf(float64(100+(at-from)/interval), false)})
				} else if withMarkers {
					samples = append(samples, series.Sample{T: at, V: staleMarker})
				}
			}
			return samples
		}

		samples := map[string][]series.Sample{"brief": missing(2, false), "marked": missing(12, true)}
		p := newTieredPair(t, time.Hour, samples)
		for metric := range samples {
			for _, expr := range []string{"increase(%s[1h])", "delta(%s[1h])", "%s offset -45s"} {
				expr = fmt.Sprintf("histogram_count("+expr+")", metric)
				got := p.ask(p.engines[0], expr, steps{start: from + hourMillis, end: from + hourMillis, step: hourMillis})
				require.Contains(t, strings.Join(got.notes, " "), "are estimates", expr)
			}
		}
	})
}

// closeTo complains about points that are missing, or differ by more than a fraction.
func closeTo(fraction float64) func(raw, got response) string {
	return each(func(_ int64, want, got float64) string {
		if math.Abs(got-want) <= fraction*math.Abs(want) {
			return ""
		}
		return fmt.Sprintf("not within %g %%", 100*fraction)
	})
}

func TestForecastsFromWindows(t *testing.T) {
	testenv.NoRace(t)
	for _, width := range tierWidths {
		bubble.Test(t, func(t *testing.T) {
			border, samples, rng := tierBorder(), map[string][]series.Sample{}, rand.New(rand.NewPCG(1, 1))
			for at := border - 21*wholeDay + 7000; at < border+7*wholeDay; at += 60_000 {
				days := float64(at-border) / float64(wholeDay)
				bent := 1e6 + 100*days + 900*max(days, 0) + 50*math.Sin(2*math.Pi*days) + 20*rng.Float64()
				for name, v := range map[string]float64{"bent": bent, "straight": 1e9 + 1e4*days, "flat": 0.1} {
					samples[name] = append(samples[name], series.Sample{T: at, V: v})
				}
				if at%hourMillis < 10*60_000 || at%hourMillis > 55*60_000 {
					samples["interrupted"] = append(samples["interrupted"], series.Sample{T: at, V: 1e4 * days})
				}
			}
			p := newTieredPair(t, width, samples)

			daily := steps{start: border - 7*wholeDay, end: border + 7*wholeDay, step: wholeDay}
			unaligned := steps{start: border - 3*hourMillis, end: border + hourMillis, step: 137_000}
			for expr, s := range map[string]steps{
				"deriv(bent[2w])": daily,
				"predict_linear(bent[2w] offset 1d, 86400 * 30) - 1e6":    daily,
				"predict_linear(bent[2w], 86400 * 30 + time() * 0) - 1e6": daily, // Prometheus' engine evaluates it.
				"deriv(interrupted[8m] offset -4m)":                       {start: daily.start, end: border, step: wholeDay},
				"deriv(flat[2w])":                                         daily,
				"deriv(straight[3m])":                                     unaligned,
				"predict_linear(straight[47m], 86400) - 1e9":              unaligned,
			} {
				raw, got := p.ask(p.raw, expr, s), p.ask(p.engines[0], expr, s)
				require.NotEmpty(t, raw.points, expr)
				require.Empty(t, closeTo(0.01)(raw, got), "%s at %s", expr, width)
				require.Len(t, got.notes, 1, expr)
				require.Contains(t, got.notes[0], "are estimates", expr)
			}
		})
	}
}
