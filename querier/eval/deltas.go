package eval

import (
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/querier/deltas"
	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// deltaFunctions replace range functions for series of deltas: see package deltas.
var deltaFunctions = map[string]*function{
	"increase": {kernel: (*work).sum, windows: func(v *view, _ float64) float64 { return v.sum() }},
	"rate": {
		kernel: func(w *work, out []float64) {
			w.sum(out)
			for i, v := range out {
				if !partial.IsAbsent(v) {
					out[i] = v / w.seconds
				}
			}
		},
		windows: func(v *view, seconds float64) float64 { return v.sum() / seconds },
	},
	"irate": {sees: seesLast, kernel: (*work).last},
}

// knowsDeltas reports whether the expression has a definition for deltas.
func (x *scan) knowsDeltas() bool {
	return x.call != nil && !x.function.current && deltas.Knows(x.call.Func.Name)
}

// pairTwins joins each series of deltas with the one that has the same labels without the mark. A sender has switched its
// temporality then, and where a range has samples of both they would otherwise collide.
func (in *inputs) pairTwins() {
	unmarked := map[string]*input{}
	var key series.Labels
	for i := range in.list {
		if s := &in.list[i]; s.delta {
			key = key[:0]
			for name, value := range s.labels.All() {
				if string(name) != series.TemporalityLabel {
					key = series.AppendPair(key, name, value)
				}
			}
			unmarked[string(key)] = s
		}
	}
	in.twins = map[string]*input{}
	for i := range in.list {
		if s := &in.list[i]; unmarked[string(s.labels)] != nil {
			twin := unmarked[string(s.labels)]
			s.span = s.span.Union(twin.span)
			twin.span = s.span
			s.paired, in.twins[string(s.labels)] = true, new(*twin)
			twin.labels = nil
		}
	}
	in.list = slices.DeleteFunc(in.list, func(s input) bool { return s.labels == nil })
}

// evalDeltas returns the values of a series of deltas, in memory of their own. They stay valid until the next call.
func (e *scanCursor) evalDeltas(s *input) (values partial.Values, err error) {
	name := e.scan.call.Func.Name
	if e.deltas == nil {
		x := *e.scan
		x.function, x.kernel = deltaFunctions[name], deltaFunctions[name].kernel
		e.deltas = newScanCursor(e.run, &x, e.want)
		e.rangeCheck = &deltas.RangeCheck{Range: x.window, Mint: e.want.mint, Maxt: e.want.maxt}
	}
	d, own, perSecond := e.deltas, *s, deltas.PerSecond(name)
	d.floats = resized(d.floats, len(e.floats))
	if !perSecond {
		e.rangeCheck.Add(s.chunks)
	}
	if s.mixed || perSecond {
		f := &d.downsampled
		var width int64
		if own.chunks, width, err = d.filler().Deltas(s.chunks, perSecond); err != nil {
			return values, err
		}
		own.downsampled = false
		if perSecond {
			f.guessed = max(f.guessed, width)
		} else {
			f.cut = max(f.cut, width)
		}
	}
	if s.mixed && d.mixed == nil {
		d.mixed = newMixed(d)
		d.mixed.call = deltas.Call(name)
	}
	values, err = d.evalSamples(&own)
	s.points, s.floats = own.points, own.floats
	return values, err
}

// evalWithDeltas returns the values of a series of deltas, or of one with such a twin. Where both have a value, increases and
// rates are added, and the instant rate is that of the deltas.
func (e *scanCursor) evalWithDeltas(s *input) (values partial.Values, err error) {
	if s.delta {
		values, err = e.evalDeltas(s)
		copy(e.floats, values.Floats)
		values.Floats = e.floats
		return values, err
	}
	twin := *e.twins[string(s.labels)]
	if twin.mixed != s.mixed {
		return values, ErrFallback
	}
	if values, err = e.evalSamples(s); err != nil {
		return values, err
	}
	more, err := e.evalDeltas(&twin)
	if err != nil {
		return values, err
	}
	s.points, s.floats = s.points+twin.points, s.floats || twin.floats
	adds := !deltas.PerSecond(e.scan.call.Func.Name)
	for i, v := range more.Floats {
		if partial.IsAbsent(v) {
			continue
		}
		if adds && !partial.IsAbsent(values.Floats[i]) {
			v += values.Floats[i]
		}
		values.Floats[i] = v
	}
	for i, h := range more.Histograms {
		if own := values.Histograms[i]; h != nil && own != nil && adds {
			h.CounterResetHint = histogram.GaugeType
			if h, _, _, err = h.Add(own); err != nil {
				return values, ErrFallback
			}
		}
		if h != nil {
			values.Histograms[i] = h
		}
	}
	return values, nil
}

// startsMatter reports whether using the start timestamps of a series may change the result, so that Prometheus' engine must
// read it.
func (x *scan) startsMatter(s chunk.Series, w *want) bool {
	has := func(c chunk.Chunk) bool { return !w.skips(&c) && (c.Unpacked() || c.PackedStarts()) }
	return (x.function.falls || x.function.current) && slices.ContainsFunc(s.Chunks, has) &&
		(!x.knowsDeltas() || !s.Labels.IsDelta()) && !chunk.SteadyStart(s.Chunks, w.mint)
}
