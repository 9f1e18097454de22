package client

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/storage/frame"
)

// layout has the upper bounds of a classic histogram's buckets, including +Inf. It is immutable.
//
// With convert_nhcb_to_classic, a native histogram with custom buckets is sent as the series _bucket, _count and _sum. A
// stale marker has no buckets, so each Series remembers its last layout, to know which series to mark as stale. That memory
// is lost with the Series. The receiver then ends the classic series after its lookback period.
type layout struct{ bounds []float64 }

// matches reports whether s is a histogram with these buckets, and not a stale marker.
func (l *layout) matches(s *Sample) bool {
	return l != nil && s.convertible() && slices.Equal(l.bounds[:len(l.bounds)-1], s.customBounds())
}

func (s *Sample) convertible() bool { return s.hasCustomBuckets() && !s.isStale() }

func (s *Sample) customBounds() []float64 {
	if s.H != nil {
		return s.H.CustomValues
	}
	return s.FH.CustomValues
}

func (s *Sample) isStale() bool {
	switch {
	case s.H != nil:
		return value.IsStaleNaN(s.H.Sum)
	case s.FH != nil:
		return value.IsStaleNaN(s.FH.Sum)
	}
	return value.IsStaleNaN(s.V)
}

// addConverted is like add, but sends histograms with custom buckets as classic histograms.
func (e *encoder) addConverted(r Run) {
	current, ok := e.req.layouts[r.Series]
	if !ok {
		current = r.Series.classic.Load()
	}
	if current == nil && !slices.ContainsFunc(r.Samples, func(s Sample) bool { return s.convertible() }) {
		e.add(r)
		return
	}
	for rest := r.Samples; len(rest) > 0; {
		first, previous := &rest[0], current
		if !current.matches(first) {
			current = nil
			if first.convertible() {
				current = &layout{bounds: append(slices.Clone(first.customBounds()), math.Inf(1))}
			}
			e.markStale(r, first.T, previous, current)
		}
		if previous != nil && first.isStale() {
			e.req.samples++
			rest = rest[1:]
			continue
		}
		n := 1
		for n < len(rest) && (current.matches(&rest[n]) || current == nil && !rest[n].convertible()) {
			n++
		}
		part := Run{Series: r.Series, Samples: rest[:n], Metadata: r.Metadata}
		if rest = rest[n:]; len(rest) == 0 {
			part.Exemplars = r.Exemplars
		}
		if current == nil {
			e.add(part)
		} else {
			e.addClassic(part, current)
		}
	}
	if e.req.layouts == nil {
		e.req.layouts = map[*Series]*layout{}
	}
	e.req.layouts[r.Series] = current
}

// markStale appends stale markers for the series of one layout that the next one lacks. Either may be nil.
func (e *encoder) markStale(r Run, t int64, from, to *layout) {
	if from == nil {
		return
	}
	stale := Run{Samples: []Sample{{T: t, V: math.Float64frombits(value.StaleNaN)}}, Metadata: r.Metadata}
	for _, bound := range from.bounds {
		if to != nil {
			if _, kept := slices.BinarySearch(to.bounds, bound); kept {
				continue
			}
		}
		e.timeSeries(r.Series.labels.bucket(bound), stale)
	}
	if to == nil {
		e.timeSeries(r.Series.labels.derive("_count", ""), stale)
		e.timeSeries(r.Series.labels.derive("_sum", ""), stale)
	}
}

func (l wireLabels) bucket(bound float64) wireLabels {
	return l.derive("_bucket", labels.FormatOpenMetricsFloat(bound))
}

// addClassic appends the classic series for histograms that all have the layout l. Each exemplar goes to its bucket.
func (e *encoder) addClassic(r Run, l *layout) {
	// There is a column of samples for each bucket, then for the count and the sum.
	height, rows := len(r.Samples), 0
	table := make([]Sample, (len(l.bounds)+2)*height)
	var buf []float64
	for _, s := range r.Samples {
		var h any = s.FH
		if s.H != nil {
			h = s.H
		}
		buckets, count, sum, err := histogram.ClassicBucketCounts(h, buf)
		if err != nil { // Ingestion rejects invalid histograms, but a rule may have computed one.
			e.req.omitted++
			continue
		}
		buf = append(buckets, count, sum)
		for column, v := range buf {
			table[column*height+rows] = Sample{T: s.T, ST: s.ST, V: v}
		}
		rows++
	}
	if rows == 0 {
		return
	}
	e.req.samples += rows
	column := func(i int) Run { return Run{Samples: table[i*height:][:rows], Metadata: r.Metadata} }
	exemplars := map[int][]frame.Exemplar{}
	for _, x := range r.Exemplars {
		i, _ := slices.BinarySearch(l.bounds, x.V)
		exemplars[i] = append(exemplars[i], x)
	}
	for i, bound := range l.bounds {
		bucket := column(i)
		bucket.Exemplars = exemplars[i]
		e.timeSeries(r.Series.labels.bucket(bound), bucket)
	}
	e.timeSeries(r.Series.labels.derive("_count", ""), column(len(l.bounds)))
	e.timeSeries(r.Series.labels.derive("_sum", ""), column(len(l.bounds)+1))
}
