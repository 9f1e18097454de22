package deltas

import (
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/storage/series"
)

// hidden is the mark at the end of a unit. It is not valid UTF-8.
const hidden = "\xff" + series.Delta

// Hide returns the labels of a series of deltas as Prometheus' engine must see them.
func Hide(ls series.Labels) series.Labels {
	var scratch labels.ScratchBuilder
	b := labels.NewBuilder(ls.Labels(&scratch))
	b.Del(series.TemporalityLabel).Set(model.MetricUnitLabel, b.Get(model.MetricUnitLabel)+hidden)
	return series.FromLabels(nil, b.Labels())
}

// Follow makes the label lists of an expression that name the mark also name the label in which it is hidden.
func Follow(expr parser.Expr) {
	add := func(names *[]string) {
		if slices.Contains(*names, series.TemporalityLabel) && !slices.Contains(*names, model.MetricUnitLabel) {
			*names = append(slices.Clip(*names), model.MetricUnitLabel)
		}
	}
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		switch n := node.(type) {
		case *parser.AggregateExpr:
			add(&n.Grouping)
		case *parser.BinaryExpr:
			if m := n.VectorMatching; m != nil {
				add(&m.MatchingLabels)
				add(&m.Include)
			}
		}
		return nil
	})
}

// Reveal restores the marks in a result of Prometheus' engine.
func Reveal(result parser.Value) {
	reveal := func(ls *labels.Labels) {
		if unit, ok := strings.CutSuffix(ls.Get(model.MetricUnitLabel), hidden); ok {
			*ls = labels.NewBuilder(*ls).Set(model.MetricUnitLabel, unit).Set(series.TemporalityLabel, series.Delta).Labels()
		}
	}
	switch v := result.(type) {
	case promql.Vector:
		for i := range v {
			reveal(&v[i].Metric)
		}
	case promql.Matrix:
		for i := range v {
			reveal(&v[i].Metric)
		}
		slices.SortFunc(v, func(a, b promql.Series) int { return labels.Compare(a.Metric, b.Metric) })
	}
}
