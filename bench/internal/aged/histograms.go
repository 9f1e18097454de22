package aged

import (
	"math"
	"math/rand/v2"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// histogramChunks is chunks for a native histogram. Its stale marker is a float, like that of a scraper.
func (h History) histogramChunks(s source, period series.Span) []chunk.Chunk {
	var b chunk.Builder
	h.samples(s, period, chunkSamples, func(times []int64, values []float64) {
		for i, t := range times {
			sample := series.Sample{T: t, V: values[i]}
			if !value.IsStaleNaN(sample.V) {
				sample = series.Sample{T: t, H: s.histogramAt(t, h.Interval.Milliseconds())}
			}
			if err := b.Append(sample); err != nil {
				panic(err) // The samples are valid and in order.
			}
		}
	})
	return b.Close(nil)
}

// histogramAt has about twelve requests a second. As in valueAt, the noise is less than the increase in an interval.
func (s source) histogramAt(t, interval int64) *histogram.Histogram {
	const buckets = 20
	random := rand.NewPCG(uint64(s.Fingerprint), uint64(t))
	h := &histogram.Histogram{Schema: 1, PositiveSpans: []histogram.Span{{Offset: -buckets, Length: buckets}}}

	below := int64(0)
	for i := range buckets {
		distance := float64(i-buckets/2) / 3.5
		seconds := float64(t-s.life.Mint+int64(random.Uint64()%uint64(interval))) / 1000
		count := int64(2 * math.Exp(-distance*distance) * seconds)
		h.PositiveBuckets, below = append(h.PositiveBuckets, count-below), count
		h.Count += uint64(count)
	}
	h.Sum = float64(h.Count) / 20
	return h
}
