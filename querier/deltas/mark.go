package deltas

import (
	"errors"
	"fmt"
	"regexp"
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
	return series.FromLabels(nil, hiddenIn(ls.Labels(&scratch)))
}

// hiddenIn moves the mark into the unit.
func hiddenIn(ls labels.Labels) labels.Labels {
	return labels.NewBuilder(ls).Del(series.TemporalityLabel).Set(model.MetricUnitLabel, ls.Get(model.MetricUnitLabel)+hidden).Labels()
}

// revealed moves the mark out of the unit, if it is there.
func revealed(ls labels.Labels) labels.Labels {
	unit, ok := strings.CutSuffix(ls.Get(model.MetricUnitLabel), hidden)
	if !ok {
		return ls
	}
	return labels.NewBuilder(ls).Set(model.MetricUnitLabel, unit).Set(series.TemporalityLabel, series.Delta).Labels()
}

// Follow adapts an expression to the hidden mark. Label lists that name the mark also name the label in which it is hidden, and
// functions that read or create labels see the mark itself. It reports whether the result needs Reveal even if no series of deltas
// is read.
func Follow(expr parser.Expr, delayedNames bool) (hides bool) {
	add := func(names *[]string) {
		if slices.Contains(*names, series.TemporalityLabel) && !slices.Contains(*names, model.MetricUnitLabel) {
			*names = append(slices.Clip(*names), model.MetricUnitLabel)
		}
	}
	var calls []*parser.Call
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		switch n := node.(type) {
		case *parser.AggregateExpr:
			add(&n.Grouping)
		case *parser.BinaryExpr:
			if m := n.VectorMatching; m != nil {
				add(&m.MatchingLabels)
				add(&m.Include)
			}
		case *parser.Call:
			calls = append(calls, n)
		}
		return nil
	})

	// Calls are changed after the walk, which would otherwise meet each of them again inside its replacement.
	for _, call := range calls {
		if followCall(call, delayedNames) {
			hides = true
		}
	}
	return hides
}

// Reveal restores the marks in a result of Prometheus' engine, or in its error.
func Reveal(result *promql.Result) {
	switch v := result.Value.(type) {
	case promql.Vector:
		for i := range v {
			v[i].Metric = revealed(v[i].Metric)
		}
	case promql.Matrix:
		for i := range v {
			v[i].Metric = revealed(v[i].Metric)
		}
		slices.SortFunc(v, func(a, b promql.Series) int { return labels.Compare(a.Metric, b.Metric) })
	}

	if result.Err != nil {
		result.Err = revealError(result.Err)
	}
}

// printedMark matches a unit with the hidden mark, as the engine prints it. The group is the unit itself.
var printedMark = regexp.MustCompile(model.MetricUnitLabel + `="((?:[^"\\]|\\.)*)\\xff` + series.Delta + `"`)

// sameLabelsText is the engine's error for series that differ only in labels that an expression drops. It has no type.
const sameLabelsText = "vector cannot contain metrics with the same labelset"

// revealError restores the marks in an error that prints series, as those of vector matching do. If the mark may be the cause of
// the error, it adds what to do.
func revealError(err error) error {
	const mark = series.TemporalityLabel + `="` + series.Delta + `"`
	text := err.Error()
	if text == sameLabelsText {
		return fmt.Errorf("%w; if a metric has both deltas and cumulative points, add the matcher %s or %s!=%q to its selector",
			err, mark, series.TemporalityLabel, series.Delta)
	}
	if !printedMark.MatchString(text) {
		return err
	}

	text = printedMark.ReplaceAllString(text, mark+", "+model.MetricUnitLabel+`="$1"`)
	return errors.New(strings.ReplaceAll(text, mark+", "+model.MetricUnitLabel+`=""`, mark))
}
