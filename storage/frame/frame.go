package frame

import (
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/series"
)

// Frame is a batch of samples in columns. The caller who fills it owns its slices. The label bytes of a decoded frame refer
// to its input or to the frame's own memory, and are invalid after the next Decode or Reset.
type Frame struct {
	// Sender and Seq number the frames of a stream; both are 0 for frames of the node itself.
	Sender, Seq uint64
	// Hint marks samples that hinted handoff delivers, after other replicas have stored them. It is not encoded.
	Hint bool

	// Series defines references that this or a later frame uses.
	Series []SeriesDef

	// The float samples: sample i is (Refs[i], Times[i], Values[i]). Starts is empty if no sample has a start timestamp,
	// otherwise as long as the others.
	Refs   []series.Ref
	Times  []int64 // milliseconds
	Values []float64
	Starts []int64 // milliseconds; 0 is unknown

	Histograms []Histogram
	Exemplars  []Exemplar
	Metadata   []Metadata

	body []byte // Decompressed, of a decoded frame.
}

// SeriesDef maps a reference to its labels.
type SeriesDef struct {
	Ref    series.Ref
	Labels series.Labels
}

// Histogram is one native histogram sample: H for integer counts, FH for float counts.
type Histogram struct {
	Ref   series.Ref
	T, ST int64
	H     *histogram.Histogram
	FH    *histogram.FloatHistogram
}

// Exemplar is an exemplar of the series Ref. Labels are the exemplar's own, such as a trace ID.
type Exemplar struct {
	Ref    series.Ref
	T      int64 // milliseconds; 0 if not given
	V      float64
	Labels series.Labels
}

// Metadata describes a metric family. Metric is its name, without suffixes.
type Metadata struct {
	Metric, Type, Help, Unit string
}

// Rejected identifies a sample that was not stored. Index counts the float samples first, then the histograms.
type Rejected struct {
	Index  int
	Reason Reason
}

// Reason says why a sample was rejected.
type Reason uint8

// The reasons.
const (
	UnknownRef Reason = iota + 1 // the reference is not in the head any more: look the series up again
	TooOld                       // outside of the out-of-order window or the retention
	TooNew                       // too far in the future
	BadSample                    // an inconsistent histogram
)

// Reset empties the frame and keeps its memory.
func (f *Frame) Reset() {
	clear(f.Histograms)
	clear(f.Series)
	clear(f.Exemplars)
	clear(f.Metadata)
	*f = Frame{
		Series: f.Series[:0], Refs: f.Refs[:0], Times: f.Times[:0], Values: f.Values[:0],
		Starts: f.Starts[:0], Histograms: f.Histograms[:0], Exemplars: f.Exemplars[:0],
		Metadata: f.Metadata[:0], body: f.body[:0],
	}
}

// Samples returns the number of samples of all kinds.
func (f *Frame) Samples() int { return len(f.Refs) + len(f.Histograms) }

// Allocated returns about the memory that the frame holds, including what it keeps for reuse.
func (f *Frame) Allocated() int {
	// An element of the other columns takes up to this much, without what it refers to.
	const elementBytes = 64
	n := cap(f.body) + 8*(cap(f.Refs)+cap(f.Times)+cap(f.Values)+cap(f.Starts)) +
		elementBytes*(cap(f.Series)+cap(f.Histograms)+cap(f.Exemplars)+cap(f.Metadata))
	for _, h := range f.Histograms {
		n += series.Sample{H: h.H, FH: h.FH}.HistogramBytes()
	}
	return n
}
