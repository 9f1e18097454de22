package querier

import (
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/storage/series"
)

// Table is an instant vector with Barograph's own labels. Labels are most of such a result, so converting them would be much of the
// cost of a query that is only encoded afterwards.
type Table struct{ result *eval.Result }

// Type implements parser.Value.
func (Table) Type() parser.ValueType { return parser.ValueTypeVector }

// String implements parser.Value.
func (t Table) String() string { return t.vector().String() }

// Len returns the number of samples.
func (t Table) Len() int { return len(t.result.Series) }

// At returns a sample, whose Metric is empty, and its labels.
func (t Table) At(i int) (series.Labels, promql.Sample) {
	s := &t.result.Series[i]
	if len(s.HPoints) > 0 {
		return s.Labels, promql.Sample{T: t.result.Grid.Start, H: s.HPoints[0].H}
	}
	return s.Labels, promql.Sample{T: t.result.Grid.Start, F: s.Points[0].F}
}

func (t Table) vector() promql.Vector {
	out := make(promql.Vector, t.Len())
	builder := labels.NewScratchBuilder(8)
	for i := range out {
		ls, sample := t.At(i)
		sample.Metric = merge.Labels(&builder, ls)
		out[i] = sample
	}
	return out
}
