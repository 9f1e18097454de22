package otlp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
	"github.com/barograph-db/barograph/storage/frame"
)

// total has the totals of a histogram.
type total struct {
	count  uint64
	sum    float64
	summed bool // the sum is present
}

// histogram reads the HistogramDataPoint in body[from:to].
func (d *decoder) histogram(m *metric, from, to int) error {
	var h header
	var attributes place
	var all total
	d.bounds, d.counts = d.bounds[:0], d.counts[:0]
	err := d.each(from, to, func(f protobuf.Field, start, end int) (err error) {
		switch f.Num {
		case 2:
			err, h.start = f.Want(protobuf.Fixed64Type), f.V
		case 3:
			err, h.time = f.Want(protobuf.Fixed64Type), f.V
		case 4:
			err, all.count = f.Want(protobuf.Fixed64Type), f.V
		case 5:
			err, all.sum, all.summed = f.Want(protobuf.Fixed64Type), f.Float(), true
		case 6:
			err = d.fixed64s(f, func(v uint64) { d.counts = append(d.counts, v) })
		case 7:
			err = d.fixed64s(f, func(v uint64) { d.bounds = append(d.bounds, math.Float64frombits(v)) })
		case 8:
			if err = f.Want(protobuf.BytesType); err == nil {
				err = d.exemplar(f.B)
			}
		case 9:
			err = f.Want(protobuf.BytesType)
			d.gather(&attributes, start, end)
		case 10:
			err, h.flags = f.Want(protobuf.VarintType), f.V
		}
		return err
	})
	if err != nil {
		return err
	}
	p := d.pointOf(m, h, attributes)
	if n := len(d.bounds); n > 0 && math.IsInf(d.bounds[n-1], 1) {
		d.withoutInfinity(m)
	}
	if d.settings.ConvertHistogramsToNHCB {
		return d.customBuckets(m, &p, all)
	}
	return d.classic(&p, all)
}

// fixed64s yields the elements of a field, packed or not.
func (d *decoder) fixed64s(f protobuf.Field, yield func(uint64)) error {
	if f.Wire == protobuf.Fixed64Type {
		yield(f.V)
		return nil
	}
	if err := f.Want(protobuf.BytesType); err != nil {
		return err
	}
	if len(f.B)%8 != 0 {
		return protobuf.ErrTruncated
	}
	for b := f.B; len(b) > 0; b = b[8:] {
		yield(binary.LittleEndian.Uint64(b))
	}
	return d.use(int64(len(f.B)))
}

// withoutInfinity removes a last bound of +Inf, since there is always a bucket above the last bound.
func (d *decoder) withoutInfinity(m *metric) {
	n := len(d.bounds) - 1
	d.bounds = d.bounds[:n]
	if len(d.counts) > n {
		d.warn(infinite, m.key, func() string { return d.describeMetric(m) + " has +Inf among its bounds; it is ignored" })
	}
	if len(d.counts) > n+1 {
		d.counts[n] += d.counts[n+1]
		d.counts = d.counts[:n+1]
	}
}

// classic adds series for the sum, the count and each bucket.
func (d *decoder) classic(p *point, all total) error {
	d.spread(d.bounds)
	examples := d.exemplars
	d.exemplars = d.exemplars[:0]
	if all.summed {
		if err := d.float(p, sumPart, 0, all.sum); err != nil {
			return err
		}
	}
	if err := d.float(p, countPart, 0, float64(all.count)); err != nil {
		return err
	}
	sofar := uint64(0)
	bucket := func(i int, bound, v float64) error {
		r := d.begin()
		for len(examples) > 0 && examples[0].bucket <= i {
			d.batch.Exemplars = append(d.batch.Exemplars, examples[0].Exemplar)
			examples = examples[1:]
		}
		if err := d.sample(p, v); err != nil {
			return err
		}
		return d.run(r, p, bucketPart, bound)
	}
	for i := range min(len(d.bounds), len(d.counts)) {
		sofar += d.counts[i]
		if err := bucket(i, d.bounds[i], float64(sofar)); err != nil {
			return err
		}
	}
	return bucket(len(d.bounds), math.Inf(1), float64(all.count))
}

// native adds a native histogram with buckets as the only sample of its series.
func (d *decoder) native(m *metric, p *point, h *histogram.Histogram, all total) error {
	if m.delta { // Its counts fall without a reset.
		h.CounterResetHint = histogram.GaugeType
	}
	if p.stale {
		h.Sum, h.Count = math.Float64frombits(value.StaleNaN), value.StaleNaN
	} else {
		h.Sum, h.Count = all.sum, all.count
		if !all.summed && h.Count > 0 { // It is left out if observations may be negative. Only the sum of none is known.
			h.Sum = math.NaN()
		}
		if h.Count == 0 && h.Sum != 0 {
			d.warn(sumOfNothing, m.key, func() string { return d.describeMetric(m) + " has a sum, but a count of 0" })
		}
	}
	if err := d.use(histogramBytes + 8*int64(len(h.PositiveSpans)+len(h.NegativeSpans)+len(h.PositiveBuckets)+len(h.NegativeBuckets)+len(h.CustomValues))); err != nil {
		return err
	}
	r := d.begin()
	d.batch.Histograms = append(d.batch.Histograms, frame.Histogram{T: p.t, ST: p.st, H: h})
	d.takeExemplars()
	return d.run(r, p, valuePart, 0)
}

// refuseHistogram rejects the current data point.
func (d *decoder) refuseHistogram(m *metric, why ingest.Reason, format string, args ...any) {
	d.refused++
	d.exemplars = d.exemplars[:0]
	d.batch.Rejections.Add(why, ingest.Counts{Histograms: 1}, func() string { return fmt.Sprintf(format, args...) + " of " + d.describeMetric(m) })
}

// customBuckets converts the data point to a native histogram with custom bounds.
func (d *decoder) customBuckets(m *metric, p *point, all total) error {
	if n := max(len(d.bounds), len(d.counts)); n > d.buckets {
		d.refuseHistogram(m, ingest.HistogramTooLarge, "%d buckets, the limit is %d,", n, d.buckets)
		return nil
	}
	h := &histogram.Histogram{Schema: histogram.CustomBucketsSchema}
	if len(d.bounds) > 0 {
		h.CustomValues = slices.Clone(d.bounds)
	}
	l := layout{most: d.buckets}
	for i, n := range d.counts {
		l.add(int64(i), n)
	}
	l.end()
	h.PositiveSpans, h.PositiveBuckets = l.spans, l.deltas
	return d.native(m, p, h, all)
}

// exponential reads the ExponentialHistogramDataPoint in body[from:to].
func (d *decoder) exponential(m *metric, from, to int) error {
	var h header
	var attributes place
	var all total
	var scale int32
	var zeroThreshold float64
	var positive, negative []byte // Buckets messages
	n := &histogram.Histogram{ZeroThreshold: defaultZeroThreshold}
	err := d.each(from, to, func(f protobuf.Field, start, end int) (err error) {
		switch f.Num {
		case 1:
			err = f.Want(protobuf.BytesType)
			d.gather(&attributes, start, end)
		case 2:
			err, h.start = f.Want(protobuf.Fixed64Type), f.V
		case 3:
			err, h.time = f.Want(protobuf.Fixed64Type), f.V
		case 4:
			err, all.count = f.Want(protobuf.Fixed64Type), f.V
		case 5:
			err, all.sum, all.summed = f.Want(protobuf.Fixed64Type), f.Float(), true
		case 6:
			err, scale = f.Want(protobuf.VarintType), protobuf.Zigzag32(f.V)
		case 7:
			err, n.ZeroCount = f.Want(protobuf.Fixed64Type), f.V
		case 8:
			err, positive = f.Want(protobuf.BytesType), f.B
		case 9:
			err, negative = f.Want(protobuf.BytesType), f.B
		case 10:
			err, h.flags = f.Want(protobuf.VarintType), f.V
		case 11:
			if err = f.Want(protobuf.BytesType); err == nil {
				err = d.exemplar(f.B)
			}
		case 14:
			err, zeroThreshold = f.Want(protobuf.Fixed64Type), f.Float()
		}
		return err
	})
	if err != nil {
		return err
	}
	p := d.pointOf(m, h, attributes)

	if zeroThreshold != 0 {
		n.ZeroThreshold = zeroThreshold
	}

	if scale < histogram.ExponentialSchemaMin {
		d.refuseHistogram(m, ingest.BadHistogram, "scale %d, the minimum is %d,", scale, histogram.ExponentialSchemaMin)
		return nil
	}
	n.Schema = min(scale, histogram.ExponentialSchemaMax)
	up, low := layout{most: d.buckets}, layout{most: d.buckets}
	if err := errors.Join(up.read(positive, scale-n.Schema), low.read(negative, scale-n.Schema)); err != nil {
		return err
	}
	switch {
	case len(up.deltas)+len(low.deltas) > d.buckets:
		d.refuseHistogram(m, ingest.HistogramTooLarge, "more than the limit of %d buckets", d.buckets)
		return nil
	case up.outside || low.outside:
		d.refuseHistogram(m, ingest.BadHistogram, "a bucket index out of range")
		return nil
	}
	n.PositiveSpans, n.PositiveBuckets = up.spans, up.deltas
	n.NegativeSpans, n.NegativeBuckets = low.spans, low.deltas
	return d.native(m, &p, n, all)
}
