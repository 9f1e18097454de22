package frame

import (
	"math"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// MaxBytes limits the size of a frame. It is far above the size of requests.
const MaxBytes = 128 << 20

type reader struct{ fields.Reader }

// others reads everything except the float samples.
func (r *reader) others(f *Frame) {
	if len(r.Rest) == 0 {
		return
	}
	f.Sender, f.Seq = r.Uvarint(), r.Uvarint()
	f.Series = r.series(f.Series)
	f.Histograms = r.histograms(f.Histograms)
	f.Exemplars = r.exemplars(f.Exemplars)
	f.Metadata = r.metadata(f.Metadata)
}

// sized returns s with n elements.
func sized[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}

func (r *reader) series(dst []SeriesDef) []SeriesDef {
	dst = sized(dst, r.Count(2))
	var ref series.Ref
	for i := range dst {
		ref += series.Ref(r.Varint())
		dst[i].Ref = ref
	}
	for i := range dst {
		dst[i].Labels = r.Text()
	}
	return dst
}

func (r *reader) exemplars(dst []Exemplar) []Exemplar {
	dst = sized(dst, r.Count(11))
	if len(dst) == 0 {
		return dst
	}
	var ref series.Ref
	for i := range dst {
		ref += series.Ref(r.Varint())
		dst[i].Ref = ref
	}
	var t int64
	for i := range dst {
		t += r.Varint()
		dst[i].T = t
	}
	for i := range dst {
		dst[i].V, dst[i].Labels = r.Float(), r.Text()
	}
	return dst
}

func (r *reader) metadata(dst []Metadata) []Metadata {
	dst = sized(dst, r.Count(4))
	for i := range dst {
		dst[i] = Metadata{
			Metric: string(r.Text()), Type: string(r.Text()),
			Help: string(r.Text()), Unit: string(r.Text()),
		}
	}
	return dst
}

// minHistogram is the minimum size of a histogram, including its entries in columns.
const minHistogram = 3 + 18 + 2 + 5

func (r *reader) histograms(dst []Histogram) []Histogram {
	dst = sized(dst, r.Count(minHistogram))
	var ref series.Ref
	for i := range dst {
		ref += series.Ref(r.Varint())
		dst[i] = Histogram{Ref: ref}
	}
	var t int64
	for i := range dst {
		t += r.Varint()
		dst[i].T = t
	}
	var st int64
	for i := range dst {
		st += r.Varint()
		dst[i].ST = st
	}
	for i := range dst {
		r.histogram(&dst[i])
		if r.Err() != nil {
			break
		}
	}
	return dst
}

func (r *reader) histogram(dst *Histogram) {
	flags := r.Byte()
	if flags&^(flagFloat|hintMask<<hintShift) != 0 {
		r.Invalid()
		return
	}
	hint := histogram.CounterResetHint(flags >> hintShift)
	schema := r.Varint()
	if schema != int64(int32(schema)) {
		r.Invalid()
		return
	}
	threshold, sum := r.Float(), r.Float()
	if flags&flagFloat != 0 {
		h := &histogram.FloatHistogram{
			CounterResetHint: hint, Schema: int32(schema), ZeroThreshold: threshold, Sum: sum,
			Count: r.Float(), ZeroCount: r.Float(),
		}
		h.PositiveSpans = r.spans()
		h.PositiveBuckets = r.floatColumn()
		h.NegativeSpans = r.spans()
		h.NegativeBuckets = r.floatColumn()
		h.CustomValues = r.floatColumn()
		dst.FH = h
		return
	}
	h := &histogram.Histogram{
		CounterResetHint: hint, Schema: int32(schema), ZeroThreshold: threshold, Sum: sum,
		Count: r.Uvarint(), ZeroCount: r.Uvarint(),
	}
	h.PositiveSpans = r.spans()
	h.PositiveBuckets = r.intColumn()
	h.NegativeSpans = r.spans()
	h.NegativeBuckets = r.intColumn()
	h.CustomValues = r.floatColumn()
	dst.H = h
}

func (r *reader) spans() []histogram.Span {
	n := r.Count(2)
	if n == 0 {
		return nil
	}
	spans := make([]histogram.Span, n)
	for i := range spans {
		offset, length := r.Varint(), r.Uvarint()
		if offset != int64(int32(offset)) || length > math.MaxUint32 {
			r.Invalid()
			return nil
		}
		spans[i] = histogram.Span{Offset: int32(offset), Length: uint32(length)}
	}
	return spans
}

func (r *reader) intColumn() []int64 {
	n := r.Count(1)
	if n == 0 {
		return nil
	}
	column := make([]int64, n)
	for i := range column {
		column[i] = r.Varint()
	}
	return column
}

func (r *reader) floatColumn() []float64 {
	n := r.Count(8)
	if n == 0 {
		return nil
	}
	column := make([]float64, n)
	for i := range column {
		column[i] = r.Float()
	}
	return column
}
