package services

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
)

const (
	// schema is the resolution that Prometheus' client libraries recommend: each bucket is 9 % wider than the one below.
	schema           = 3
	bucketsPerOctave = 1 << schema
	zeroThreshold    = 0x1p-128

	// spread is the standard deviation of durations, in buckets. Requests fall into those within reach of the median.
	spread = 7
	reach  = 4 * spread
)

// bounds are the upper bounds of classic and custom buckets, in seconds. They are OpenTelemetry's for HTTP.
var bounds = []float64{0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10}

// latency counts the durations of requests in exponential buckets.
type latency struct {
	interval  time.Duration // between scrapes
	perScrape float64       // requests, on average
	lowest    int           // the index of the first bucket
	counts    [2*reach + 1]int64
	sum       float64
}

func newLatency(perSecond, medianSeconds float64, interval time.Duration) latency {
	median := int(math.Log2(medianSeconds) * bucketsPerOctave)
	return latency{interval: interval, perScrape: perSecond * interval.Seconds(), lowest: median - reach}
}

// shares has the share of all requests in each bucket.
var shares = func() (all [2*reach + 1]float64) {
	for i := range all {
		deviations := float64(i-reach) / spread
		all[i] = math.Exp(-deviations*deviations/2) / (spread * math.Sqrt(2*math.Pi))
	}
	return all
}()

// upperBound returns that of the bucket at a position, in seconds.
func (l *latency) upperBound(i int) float64 { return math.Exp2(float64(l.lowest+i) / bucketsPerOctave) }

// observe adds the requests of one scrape interval.
func (l *latency) observe(rng *rand.Rand) {
	for i, share := range shares {
		// A bucket varies about as much as if its requests came at random.
		expected := l.perScrape * share
		requests := math.Floor(expected + math.Sqrt(math.Floor(expected))*rng.NormFloat64() + rng.Float64())
		if requests > 0 {
			l.counts[i] += int64(requests)
			l.sum += requests * l.upperBound(i) * (1 - rng.Float64()/12)
		}
	}
}

func (l *latency) reset() {
	clear(l.counts[:])
	l.sum = 0
}

// exponential returns a native histogram with the buckets that are not empty.
func (l *latency) exponential() *histogram.Histogram {
	h := &histogram.Histogram{Schema: schema, ZeroThreshold: zeroThreshold}
	return l.fill(h, l.lowest, l.counts[:])
}

// custom returns a native histogram with custom buckets.
func (l *latency) custom() *histogram.Histogram {
	h := &histogram.Histogram{Schema: histogram.CustomBucketsSchema, CustomValues: bounds}
	return l.fill(h, 0, l.withinBounds())
}

func (l *latency) fill(h *histogram.Histogram, firstIndex int, counts []int64) *histogram.Histogram {
	h.Sum = l.sum
	h.PositiveSpans = []histogram.Span{{Offset: int32(firstIndex), Length: uint32(len(counts))}}
	below := int64(0)
	for _, count := range counts {
		h.PositiveBuckets = append(h.PositiveBuckets, count-below)
		h.Count += uint64(count)
		below = count
	}
	return h.Compact(0)
}

// withinBounds returns the requests between each bound and the one below it, and finally those above all bounds.
func (l *latency) withinBounds() []int64 {
	counts := make([]int64, len(bounds)+1)
	bucket := 0
	for i, count := range l.counts {
		for bucket < len(bounds) && l.upperBound(i) > bounds[bucket] {
			bucket++
		}
		counts[bucket] += count
	}
	return counts
}
