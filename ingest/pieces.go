package ingest

import (
	"context"
	"iter"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// A frame is one record of the log, which has at most 64 MiB, and a request may have more than that. A larger frame is
// written in pieces; otherwise the storage would reject it at each retry.
const (
	pieceBytes  = 16 << 20
	pieceFloats = 1 << 20 // at most 32 bytes each
)

// maxSeriesBytes is the maximum total size of a series' labels, regardless of the limits: more could not be sent to other
// nodes.
const maxSeriesBytes = 1 << 20

// append writes f, in pieces if it is large. After an error some of them may have been written.
func (w *Writer) append(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	if len(f.Refs) <= pieceFloats && restBytes(f) <= pieceBytes {
		return w.store.Append(ctx, f)
	}
	var all []frame.Rejected
	for first, piece := range pieces(f) {
		rejected, err := w.store.Append(ctx, piece)
		if err != nil {
			return nil, err
		}
		for _, r := range rejected {
			all = append(all, frame.Rejected{Index: first + r.Index, Reason: r.Reason})
		}
	}
	return all, nil
}

// pieces splits f into frames with elements of one kind, and yields each with the index in f of its first element.
func pieces(f *frame.Frame) iter.Seq2[int, *frame.Frame] {
	return func(yield func(int, *frame.Frame) bool) {
		for from := 0; from < len(f.Refs); from += pieceFloats {
			to := min(from+pieceFloats, len(f.Refs))
			p := frame.Frame{Refs: f.Refs[from:to], Times: f.Times[from:to], Values: f.Values[from:to]}
			if len(f.Starts) > 0 {
				p.Starts = f.Starts[from:to]
			}
			if !yield(from, &p) {
				return
			}
		}
		for from, to := range stretches(f.Histograms, HistogramBytes) {
			if !yield(len(f.Refs)+from, &frame.Frame{Histograms: f.Histograms[from:to]}) {
				return
			}
		}
		for from, to := range stretches(f.Exemplars, ExemplarBytes) {
			if !yield(f.Samples()+from, &frame.Frame{Exemplars: f.Exemplars[from:to]}) {
				return
			}
		}
		for from, to := range stretches(f.Metadata, MetadataBytes) {
			if !yield(0, &frame.Frame{Metadata: f.Metadata[from:to]}) {
				return
			}
		}
	}
}

// stretches splits a list into ranges of about pieceBytes.
func stretches[T any](list []T, size func(*T) int) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		from, bytes := 0, 0
		for i := range list {
			n := size(&list[i])
			if i > from && bytes+n > pieceBytes {
				if !yield(from, i) {
					return
				}
				from, bytes = i, 0
			}
			bytes += n
		}
		if from < len(list) {
			yield(from, len(list))
		}
	}
}

// restBytes returns an upper limit for the encoded size of f without float samples.
func restBytes(f *frame.Frame) (n int) {
	for i := range f.Histograms {
		n += HistogramBytes(&f.Histograms[i])
	}
	for i := range f.Exemplars {
		n += ExemplarBytes(&f.Exemplars[i])
	}
	for i := range f.Metadata {
		n += MetadataBytes(&f.Metadata[i])
	}
	return n
}

// HistogramBytes returns an upper limit for the encoded size of a histogram.
func HistogramBytes(h *frame.Histogram) int {
	count := func(positive, negative []histogram.Span, numbers ...int) int {
		n := 2 * (len(positive) + len(negative))
		for _, more := range numbers {
			n += more
		}
		return 120 + 10*n
	}
	if h.H != nil {
		return count(h.H.PositiveSpans, h.H.NegativeSpans, len(h.H.PositiveBuckets), len(h.H.NegativeBuckets), len(h.H.CustomValues))
	}
	return count(h.FH.PositiveSpans, h.FH.NegativeSpans, len(h.FH.PositiveBuckets), len(h.FH.NegativeBuckets), len(h.FH.CustomValues))
}

// ExemplarBytes returns an upper limit for the encoded size of an exemplar.
func ExemplarBytes(e *frame.Exemplar) int { return 40 + len(e.Labels) }

// MetadataBytes returns an upper limit for the encoded size of a metadata entry.
func MetadataBytes(m *frame.Metadata) int {
	return 40 + len(m.Metric) + len(m.Type) + len(m.Help) + len(m.Unit)
}

// refs gets the references of series from the storage, in batches whose definitions fit in a log record. It returns zero for
// series that were rejected for lack of room.
func (w *Writer) refs(ctx context.Context, sets []series.Labels) (refs []series.Ref, err error) {
	for from, to := range stretches(sets, func(s *series.Labels) int { return 16 + len(*s) }) {
		if refs, err = w.store.Refs(ctx, refs, sets[from:to]); err != nil {
			return nil, err
		}
	}
	return refs, nil
}
