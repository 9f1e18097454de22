package outbox

import (
	"errors"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// maxRecordLabelBytes is the approximate limit of the labels in one record. The head stores a label once for all its series, so
// the complete labels of a frame can be larger than the memory. Such a frame takes several records.
const maxRecordLabelBytes = 4 << 20

var (
	errNoLabels       = errors.New("the labels of a series are not known any more")
	errLabelsTooLarge = errors.New("the labels of a frame are too large for one record")
)

// openSegment is the last segment of a queue while frames are added to it. It ends with the process; the next one begins a
// new segment.
type openSegment struct {
	encoder *frame.Encoder
	// local has the segment's own reference for each series whose labels are in it. They are consecutive, since the state of
	// an encoder, a decoder and a delivery is as large as the highest index.
	local      map[series.Ref]series.Ref
	labelBytes int64 // of those series
	frame      frame.Frame
	value      []byte
}

func newOpenSegment() *openSegment {
	return &openSegment{encoder: frame.NewEncoder(), local: map[series.Ref]series.Ref{}}
}

// localize sets s.frame to f with the segment's own references, and with the definitions that the segment lacks. Unless that
// frame is written, the caller must call undefine, also after an error.
func (s *openSegment) localize(f *frame.Frame, labels Labels) (err error) {
	last := s.frame
	own := &s.frame
	*own = *f
	own.Series = nil
	own.Refs = append(last.Refs[:0], f.Refs...)
	own.Histograms = slices.Clone(f.Histograms)
	own.Exemplars = slices.Clone(f.Exemplars)

	limit := s.labelBytes + maxRecordLabelBytes
	local := func(ref series.Ref) series.Ref {
		to, ok := s.local[ref]
		if !ok && err == nil {
			to, err = s.define(ref, labels(ref), limit)
		}
		return to
	}
	for i, ref := range own.Refs {
		own.Refs[i] = local(ref)
	}
	for i := range own.Histograms {
		own.Histograms[i].Ref = local(own.Histograms[i].Ref)
	}
	for i := range own.Exemplars {
		own.Exemplars[i].Ref = local(own.Exemplars[i].Ref)
	}
	return err
}

// define adds a series to the segment unless its labels have reached the limit, and returns the segment's reference.
func (s *openSegment) define(ref series.Ref, ls series.Labels, limit int64) (series.Ref, error) {
	switch {
	case ls == nil:
		return 0, errNoLabels
	case s.labelBytes >= limit:
		return 0, errLabelsTooLarge
	}

	def := frame.SeriesDef{Ref: series.MakeRef(uint32(len(s.local)), 1), Labels: ls}
	s.local[ref] = def.Ref
	s.frame.Series = append(s.frame.Series, def)
	s.labelBytes += int64(len(ls))
	return def.Ref, nil
}

// undefine forgets the definitions of the last frame, which was not written.
func (s *openSegment) undefine() {
	for _, def := range s.frame.Series {
		s.labelBytes -= int64(len(def.Labels))
	}
	kept := uint32(len(s.local) - len(s.frame.Series))
	maps.DeleteFunc(s.local, func(_, to series.Ref) bool { return to.Index() >= kept })
}

// halve splits a frame with at least two samples or exemplars into two smaller ones, which share its memory. Their order is
// kept: floats, histograms, exemplars.
func halve(f *frame.Frame) (first, second *frame.Frame) {
	half := (f.Samples() + len(f.Exemplars)) / 2
	floats := min(half, len(f.Refs))
	starts := min(floats, len(f.Starts))
	histograms := min(half-floats, len(f.Histograms))
	exemplars := half - floats - histograms

	first = &frame.Frame{
		Refs: f.Refs[:floats], Times: f.Times[:floats], Values: f.Values[:floats], Starts: f.Starts[:starts],
		Histograms: f.Histograms[:histograms], Exemplars: f.Exemplars[:exemplars], Metadata: f.Metadata,
	}
	second = &frame.Frame{
		Refs: f.Refs[floats:], Times: f.Times[floats:], Values: f.Values[floats:], Starts: f.Starts[starts:],
		Histograms: f.Histograms[histograms:], Exemplars: f.Exemplars[exemplars:],
	}
	return first, second
}
