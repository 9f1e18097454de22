package eval

import (
	"context"

	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/partial"
)

// worker takes some of a run's series through all stages of the node.
type worker struct {
	*run
	cursor  cursor
	result  *piece
	numbers [][]float64 // of each mapping: see mapping.apply
	free    []float64   // begins with the room for the values of the next series
	spare   []float64   // for the values of a duplicate

	scaled      histogramColumn // for the results of mappings
	pace        partial.Pace    // of the mappings
	summedBytes int64           // taken for the histograms of the current group
}

// piece is the result of one worker.
type piece struct {
	groups []done
	points points
	count  int64 // of the values in run.found

	samples, reads int64
	steps          Statistics
	annos          annotations.Annotations
}

// done is a worker's partial result of one group.
type done struct {
	group  int32
	column *partial.Column
}

// piece evaluates the series with these numbers.
func (r *run) piece(ctx context.Context, order []int32) (*piece, error) {
	w := worker{run: r, result: &piece{}, scaled: histogramColumn{take: r.params.Take}, pace: partial.Pace{Interrupted: r.interrupted}}
	if len(order) == 0 {
		return w.result, nil
	}
	if r.params.PerStep {
		w.result.steps = newStatistics(r.params.Grid.Steps)
	}
	for _, m := range r.expr.mappings {
		w.numbers = append(w.numbers, m.numbers(r))
	}

	// Closing is not deferred, since it returns memory to pools, which a panic may have left half changed.
	w.cursor = r.newCursor()
	err := w.processAll(ctx, order)
	w.cursor.close(w.result)
	return w.result, err
}

func (w *worker) processAll(ctx context.Context, order []int32) error {
	cancelled := w.params.Helpers.checker(ctx) // It also reports that another worker has failed.
	for i, number := range order {
		if err := cancelled(); err != nil {
			return err
		}
		if s := &w.list[number]; !s.duplicate {
			if err := w.process(s, len(order)-i); err != nil {
				return err
			}
		}
	}
	return nil
}

// room returns memory for the values of the next series. If the result keeps them, it allocates for several of the
// remaining series at once.
func (w *worker) room(s partial.Span, remaining int) []float64 {
	const blockValues = 4 << 10
	steps := s.Len()
	if len(w.free) < steps {
		size := w.params.Grid.Steps
		if w.expr.op == 0 && !w.params.Points {
			size = steps * min(remaining, max(blockValues/steps, 1))
		}
		w.free = make([]float64, size)
	}
	return w.free[:steps:steps]
}

// process computes the values of the first of the remaining series, and adds them to the worker's result.
func (w *worker) process(s *input, remaining int) error {
	values, err := w.cursor.values(s, w.room(s.span, remaining))
	if err != nil {
		return err
	}
	values.From = s.span.From

	if s.next != 0 && s.points == 0 && w.scannedDuplicates {
		w.list[s.next].duplicate = false
		s.next = 0
	}
	if s.next != 0 {
		values, err = w.withDuplicates(s, values.Floats, remaining)
		if err != nil {
			return err
		}
	}

	s.kept = s.points > 0
	if s.kept && len(w.expr.mappings) > 0 {
		s.kept, err = w.applyMappings(&values)
	}
	if !s.kept || err != nil {
		return err
	}
	if w.expr.op == 0 {
		return w.keep(&w.found[s.group], values)
	}

	// The series of a group come one after the other.
	groups := &w.result.groups
	if n := len(*groups); n == 0 || (*groups)[n-1].group != s.group {
		*groups = append(*groups, done{group: s.group, column: w.agg.NewSpanning(w.shapes[s.group].Span)})
		w.summedBytes = 0
	}
	return w.aggregate((*groups)[len(*groups)-1].column, s, values)
}

// keep stores values as a series of the result.
func (w *worker) keep(to *Series, values partial.Values) error {
	if values.Histograms != nil {
		if err := w.params.Take(values.HistogramBytes()); err != nil {
			return err
		}
		values.Histograms = cloneHistograms(values.Histograms)
	}

	to.Values = values
	if w.params.Points {
		w.result.points.draw(to, w.params.Grid)
	} else {
		w.free = w.free[len(values.Floats):]
	}
	w.result.count += to.Count()
	return nil
}

// aggregate adds a series to a column. With the first histograms, the column takes about as much memory as these, and the
// same for their rounding errors. Later ones add the steps and buckets that it lacks.
func (w *worker) aggregate(c *partial.Column, s *input, values partial.Values) error {
	if values.Histograms != nil && !c.HasHistograms() {
		if err := w.takeSummed(2 * values.HistogramBytes()); err != nil {
			return err
		}
	}

	cells := c.Cells()
	c.Add(s.labels, values)
	if cells = c.Cells() - cells; cells > 0 {
		return w.params.Take(2 * 8 * cells) // here, and where parts are merged
	}
	return w.takeSummed(c.HistogramBytes())
}

// takeSummed raises the memory that is taken for the histograms of the current group.
func (w *worker) takeSummed(bytes int64) error {
	growth := bytes - w.summedBytes
	if growth <= 0 {
		return nil
	}
	w.summedBytes = bytes
	return w.params.Take(growth)
}
