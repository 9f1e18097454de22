package exposition

import (
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Samples is the result of a Read. It is valid until the next Read.
type Samples struct {
	// These columns have the float samples in the order of the text. Times are in milliseconds. If no sample has its
	// own timestamp, Times is empty; otherwise 0 means that a sample has none. The same applies to Starts.
	Series []*Series
	Values []float64
	Times  []int64
	Starts []int64

	Histograms []Histogram
	Exemplars  []Exemplar       // exemplars that the previous Read did not have
	Metadata   []frame.Metadata // metadata of new and changed families

	// Gone are the series of the last Read without an error that this one does not have. Each needs a stale marker.
	// Series with their own timestamps are not included, unless Rules.TrackTimestamps is set.
	Gone []*Series

	Exposed    int  // number of samples in the text
	Kept       int  // number of samples after relabelling, including duplicates
	Added      int  // number of series that the previous text did not have
	Duplicates int  // number of dropped samples whose series already has a sample with the same timestamp
	Same       bool // the text has the same series in the same order as the previous one, and none are Gone
}

// Histogram is a native histogram: H has integer counts, FH has float counts.
type Histogram struct {
	Series      *Series
	Time, Start int64 // 0: unknown
	H           *histogram.Histogram
	FH          *histogram.FloatHistogram
}

// Normalize normalizes the histogram as the write path will, and reports whether it is valid. Otherwise it adds it to rejected.
func (h *Histogram) Normalize(maxBuckets int, rejected *ingest.Rejections) bool {
	describe := func() string { return h.Series.Labels().String() }
	return ingest.NormalizeHistogram(series.Sample{H: h.H, FH: h.FH}, maxBuckets, rejected, describe)
}

// Exemplar is an exemplar of a series. If it has no timestamp, Time is that of the sample, or 0 if the sample has none
// either.
type Exemplar struct {
	Series *Series
	Time   int64
	Value  float64
	Labels series.Labels
}

// reset empties s, but keeps its memory.
func (s *Samples) reset() {
	clear(s.Histograms)
	clear(s.Exemplars)
	clear(s.Metadata)
	clear(s.Gone)
	*s = Samples{
		Values: s.Values[:0], Times: s.Times[:0], Starts: s.Starts[:0],
		Histograms: s.Histograms[:0], Exemplars: s.Exemplars[:0], Metadata: s.Metadata[:0], Gone: s.Gone[:0],
	}
}
