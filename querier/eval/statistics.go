package eval

import (
	"time"

	"github.com/barograph-db/barograph/querier/partial"
)

// Statistics are Result.Samples and Result.NewSamples by step.
type Statistics struct{ Samples, NewSamples []int64 }

func newStatistics(steps int) Statistics {
	return Statistics{Samples: make([]int64, steps), NewSamples: make([]int64, steps)}
}

func (s Statistics) add(other Statistics) {
	for i, n := range other.Samples {
		s.Samples[i] += n
		s.NewSamples[i] += other.NewSamples[i]
	}
}

// totalStatistics returns statistics in which a single step stands for all.
func totalStatistics(samples, reads int64) Statistics {
	return Statistics{Samples: []int64{samples}, NewSamples: []int64{reads}}
}

// addStep adds to one step, unless the statistics are empty.
func (s Statistics) addStep(step int, samples, reads int64) {
	if s.Samples != nil {
		s.Samples[step] += samples
		s.NewSamples[step] += reads
	}
}

// repeated returns the statistics of an expression that is evaluated once for a number of steps.
func (s Statistics) repeated(steps int) Statistics {
	samples, reads := s.sums()
	all := newStatistics(steps)
	for i := range all.Samples {
		all.Samples[i] = samples
	}
	all.NewSamples[0] = reads
	return all
}

// statistics returns the statistics of each step or, without Params.PerStep, the totals.
func (r *Result) statistics() Statistics {
	if r.steps.Samples == nil {
		return totalStatistics(r.Samples, r.NewSamples)
	}
	return r.steps
}

func (s Statistics) sums() (samples, reads int64) {
	for i, n := range s.Samples {
		samples += n
		reads += s.NewSamples[i]
	}
	return samples, reads
}

// within returns the statistics of some steps, without copying them.
func (s Statistics) within(steps partial.Span) Statistics {
	return Statistics{Samples: s.Samples[steps.From:steps.To], NewSamples: s.NewSamples[steps.From:steps.To]}
}

// see adds the samples of one series: those of each window, or one where the function uses only the current value.
func (s Statistics) see(x *scan, w *work, values []float64) {
	before := int32(0)
	for i := range s.Samples {
		if x.function.current {
			if !partial.IsAbsent(values[i]) {
				s.Samples[i]++
				s.NewSamples[i]++
			}
			continue
		}
		lo, hi := w.lo[i], w.hi[i]
		s.Samples[i] += int64(hi - lo)
		s.NewSamples[i] += int64(hi - max(lo, before))
		before = hi
	}
}

// summary returns a part without a set: the statistics and annotations of the run, with those of its operands.
func (r *run) summary() *Part {
	part := &Part{
		Points: r.points.Load(), Bytes: r.bytes, Dropped: r.dropped, Differ: r.differ, Overlap: time.Duration(r.overlap.Load()),
	}
	if r.set != nil {
		part.Read = len(r.list)
	}
	if r.params.PerStep {
		part.Steps = newStatistics(r.params.Grid.Steps)
	}
	addSamples := func(samples, reads int64, steps Statistics) {
		part.Samples += samples
		part.NewSamples += reads
		if r.params.PerStep {
			part.Steps.add(steps)
		}
	}

	// Of annotations with the same text the last one is kept, so they are merged in the order of evaluation.
	for _, operand := range r.operands {
		part.Annotations.Merge(operand.Annotations)
		part.Read += operand.Read
		part.Bytes += operand.bytes
		part.Overlap += operand.overlap
		if s, ok := r.expr.operator.(*subquery); ok {
			steps := s.consume(r.params.Grid, operand.Grid, operand.statistics())
			samples, reads := steps.sums()
			addSamples(samples, reads, steps)
		} else {
			addSamples(operand.Samples, operand.NewSamples, operand.steps)
		}
	}
	for _, p := range r.pieces {
		part.Annotations.Merge(p.annos)
		addSamples(p.samples, p.reads, p.steps)
	}
	if r.annotate != nil {
		r.annotate(&part.Annotations)
	}
	return part
}
