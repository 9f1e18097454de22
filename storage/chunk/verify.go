package chunk

import (
	"fmt"
	"math"
	"unsafe"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/series"
)

// Verifier checks chunks from untrusted sources against the format. It reuses its memory, and is not safe for concurrent use.
type Verifier struct {
	cursor  cursor
	windows []Window
	h       histogram.FloatHistogram
	numbers int64 // of the last chunk
}

// DecodedBytes returns about how much memory it takes to merge the last valid chunk with others.
func (v *Verifier) DecodedBytes() int64 { return int64(unsafe.Sizeof(cursor{})) + 8*v.numbers }

// Verify decodes all of a chunk. It returns an error unless the timestamps ascend, the header matches the contents, the
// windows are consistent, and the histograms have valid layouts. As in a Builder, their counts need not add up.
func (v *Verifier) Verify(c Chunk) error {
	if !c.Enc.known() || c.Samples <= 0 || c.MinT > c.MaxT || c.MaxT-c.MinT < 0 {
		return corruptf("%d samples of encoding %d from %d to %d", c.Samples, c.Enc, c.MinT, c.MaxT)
	}
	v.numbers = 3 * int64(c.Samples) // Each has a timestamp, a start timestamp, and a value or sum.
	if c.Enc == Windows {
		return v.verifyWindows(c)
	}
	cur := &v.cursor
	defer func() { cur.chunk = Chunk{} }()
	if cur.open(c, math.MinInt64); cur.err != nil {
		return cur.err
	}
	if c.Enc.Float() {
		return verifyTimes(c, cur.times)
	}
	first := cur.t
	for ; cur.typ != chunkenc.ValNone; cur.next() {
		_, h := cur.others.AtFloatHistogram(&v.h)
		if err := v.verifyHistogram(h); err != nil {
			return err
		}
	}
	if cur.err == nil && (cur.read != c.Samples || first != c.MinT) {
		return corruptf("%d samples from %d on, but the header says %d from %d on", cur.read, first, c.Samples, c.MinT)
	}
	return cur.err
}

func verifyTimes(c Chunk, ts []int64) error {
	if len(ts) != c.Samples || ts[0] != c.MinT || ts[len(ts)-1] != c.MaxT {
		return corruptf("its %d samples are not the %d from %d to %d that the header says", len(ts), c.Samples, c.MinT, c.MaxT)
	}
	for i := 1; i < len(ts); i++ {
		if ts[i] <= ts[i-1] {
			return corruptf("time does not advance after %d samples", i)
		}
	}
	return nil
}

func (v *Verifier) verifyHistogram(h *histogram.FloatHistogram) error {
	v.numbers += int64(len(h.PositiveBuckets) + len(h.NegativeBuckets) + len(h.PositiveSpans) + len(h.NegativeSpans) + len(h.CustomValues))

	// In an overgrown chunk, only the buckets that are not empty have to be a valid layout.
	s := series.Sample{FH: h}
	if overgrownSpans(h.PositiveSpans) || overgrownSpans(h.NegativeSpans) {
		s = v.cursor.sample()
	}
	err := checkSample(s)
	if err == nil && h.UsesCustomBuckets() {
		err = checkCustomBuckets(h)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return nil
}

// checkCustomBuckets rejects buckets without bounds, over which the library would panic, and bounds that do not ascend.
func checkCustomBuckets(h *histogram.FloatHistogram) error {
	for i, bound := range h.CustomValues {
		if math.IsNaN(bound) || i > 0 && bound <= h.CustomValues[i-1] {
			return histogram.ErrHistogramCustomBucketsInvalid
		}
	}
	end := int64(0)
	for _, span := range h.PositiveSpans {
		if span.Offset < 0 {
			return histogram.ErrHistogramSpanNegativeOffset
		}
		end += int64(span.Offset) + int64(span.Length)
	}
	if end > int64(len(h.CustomValues))+1 || len(h.NegativeBuckets) > 0 {
		return histogram.ErrHistogramCustomBucketsMismatch
	}
	return nil
}

func (v *Verifier) verifyWindows(c Chunk) (err error) {
	if v.windows, err = AppendWindows(v.windows[:0], c); err != nil {
		return err
	}
	v.numbers += int64(len(v.windows)) * int64(unsafe.Sizeof(Window{})/8)
	ts, width := v.cursor.times[:0], c.Width()
	end := int64(math.MinInt64) // of the last window with samples
	for i := range v.windows {
		w := &v.windows[i]
		if ts = append(ts, w.FirstT); w.LastT != w.FirstT {
			ts = append(ts, w.LastT)
		}
		if w.Count == 0 {
			continue
		}
		if w.FirstT <= end {
			return corruptf("two windows end at %d", end)
		}
		end = WindowEnd(w.FirstT, width)
		if w.Least > w.First || w.Least > w.Last || w.Most < w.First || w.Most < w.Last || w.Count == 1 && Changed(w.First, w.Last) {
			return corruptf("the window that ends at %d has values from %g to %g, but begins with %g and ends with %g", end, w.Least, w.Most, w.First, w.Last)
		}
	}
	v.cursor.times = ts
	return verifyTimes(c, ts)
}
