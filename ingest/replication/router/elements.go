package router

import (
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// elements returns the number of floats, histograms and exemplars in f. frame.Rejected counts their positions in that order.
func elements(f *frame.Frame) int { return f.Samples() + len(f.Exemplars) }

// refAt returns the reference of an element of f.
func refAt(f *frame.Frame, i int) series.Ref {
	switch {
	case i < len(f.Refs):
		return f.Refs[i]
	case i < f.Samples():
		return f.Histograms[i-len(f.Refs)].Ref
	}
	return f.Exemplars[i-f.Samples()].Ref
}

// subset copies the elements of f at some positions.
func subset(f *frame.Frame, places []int) *frame.Frame {
	var s frame.Frame
	for _, i := range places {
		switch {
		case i < len(f.Refs):
			s.Refs = append(s.Refs, f.Refs[i])
			s.Times = append(s.Times, f.Times[i])
			s.Values = append(s.Values, f.Values[i])
			if len(f.Starts) > 0 {
				s.Starts = append(s.Starts, f.Starts[i])
			}
		case i < f.Samples():
			s.Histograms = append(s.Histograms, f.Histograms[i-len(f.Refs)])
		default:
			s.Exemplars = append(s.Exemplars, f.Exemplars[i-f.Samples()])
		}
	}
	return &s
}

// isUnknownRef reports whether a node lacks a sample, as opposed to having rejected it.
func isUnknownRef(r frame.Rejected) bool { return r.Reason == frame.UnknownRef }
