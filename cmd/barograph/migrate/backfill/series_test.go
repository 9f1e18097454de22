package backfill

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/rules"
)

func TestPastSeries(t *testing.T) {
	groups, err := rules.File([]byte("groups: [{name: g, rules: [{record: r, expr: x, labels: {l: v}}]}]"), rules.Options{})
	require.NoError(t, err)
	g, err := rules.Parse("", groups[0], rules.Options{})
	require.NoError(t, err)
	r := &pastRule{Rule: &g.Rules[0]}
	points := func(ts ...int64) (out []model.SamplePair) {
		for _, t := range ts {
			out = append(out, model.SamplePair{Timestamp: model.Time(t), Value: 1})
		}
		return out
	}
	show := func(all []prompb.TimeSeries) map[string]string {
		out := map[string]string{}
		for _, s := range all {
			var name strings.Builder
			for _, l := range s.Labels {
				name.WriteString(l.Name + "=" + l.Value + " ")
			}
			for _, p := range s.Samples {
				mark := ""
				if value.IsStaleNaN(p.Value) {
					mark = "!"
				}
				out[name.String()] += fmt.Sprint(p.Timestamp, mark, " ")
			}
		}
		return out
	}
	out, err := r.series(window{10, 50, 10}, model.Matrix{
		{Metric: model.Metric{"i": "whole"}, Values: points(10, 20, 30, 40, 50)},
		{Metric: model.Metric{"i": "gap"}, Values: points(10, 40, 50)},
		{Metric: model.Metric{"i": "early"}, Values: points(10, 20)},
	}, 3)
	require.NoError(t, err)
	require.Equal(t, map[string]string{
		"__name__=r i=whole l=v ": "10 20 30 40 50 ", "__name__=r i=gap l=v ": "10 20! 40 50 ", "__name__=r i=early l=v ": "10 20 30! ",
	}, show(out))
	out, err = r.series(window{60, 80, 10}, model.Matrix{{Metric: model.Metric{"i": "gap"}, Values: points(70, 80)}}, 0)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"__name__=r i=whole l=v ": "60! ", "__name__=r i=gap l=v ": "60! 70 80 "}, show(out))
	out, err = r.series(window{90, 90, 10}, model.Matrix{{Metric: model.Metric{"i": "gap"}, Values: points(90)}}, 0)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"__name__=r i=gap l=v ": "90 "}, show(out))

	_, err = r.series(window{10, 10, 10}, model.Matrix{
		{Metric: model.Metric{"l": "1"}, Values: points(10)}, {Metric: model.Metric{"l": "2"}, Values: points(10)},
	}, 0)
	require.ErrorContains(t, err, "have the same labels")
	_, err = r.series(window{10, 10, 10}, model.Matrix{
		{Metric: model.Metric{"i": "1"}, Values: points(10)}, {Metric: model.Metric{"i": "2"}, Values: points(10)},
	}, 1)
	require.ErrorContains(t, err, "exceeded limit of 1")
	_, err = r.series(window{10, 10, 10}, model.Matrix{{Histograms: []model.SampleHistogramPair{{}}}}, 0)
	require.ErrorIs(t, err, errHistograms)
}
