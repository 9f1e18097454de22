package backfill

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"

	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/series"
)

// pastGroup is a group that is evaluated over the past.
type pastGroup struct {
	*rules.Group
	rules []*pastRule // recording rules only
}

// steps returns how often the group is evaluated from a time until before another.
func (g *pastGroup) steps(from, until int64) int64 {
	first, last := g.Next(from-1), g.At(until-1)
	return max(0, (last-first)/g.Interval.Milliseconds()+1)
}

// window is the times at which a rule's expression is evaluated.
type window struct{ first, last, step int64 }

func (g *pastGroup) looks(from, until int64) window {
	back := g.QueryOffset.Milliseconds()
	return window{g.Next(from-1) - back, g.At(until-1) - back, g.Interval.Milliseconds()}
}

// pastRule is a recording rule, with the series that it wrote at the last time.
type pastRule struct {
	*rules.Rule
	group  *pastGroup
	reader *pastRule // one of the rules that read its results, if there is any

	begun bool
	there map[string][]prompb.Label // by the text of their labels
}

var errHistograms = errors.New("it returns native histograms, which can't be backfilled: the query API does not return them in full")

// series converts a query's result to the series to write: its samples with the rule's name and labels, and a stale
// marker wherever a series ends, as if each time had been evaluated separately.
func (r *pastRule) series(w window, answer model.Matrix, limit int) ([]prompb.TimeSeries, error) {
	stale := math.Float64frombits(value.StaleNaN)
	out := make([]prompb.TimeSeries, 0, len(answer))
	began, ends := map[string]bool{}, map[string][]prompb.Label{}
	seen, at := map[string]int{}, map[int64]int{}
	for _, s := range answer {
		if len(s.Histograms) > 0 {
			return nil, errHistograms
		}
		key, ls := r.named(s.Metric)
		if _, twice := seen[key]; twice {
			return nil, fmt.Errorf("several of its series have the same labels: %s", key)
		}
		seen[key] = len(out)
		ts := prompb.TimeSeries{Labels: ls}
		for i, p := range s.Values {
			t := int64(p.Timestamp)
			if i > 0 && t-int64(s.Values[i-1].Timestamp) > w.step {
				ts.Samples = append(ts.Samples, prompb.Sample{Timestamp: int64(s.Values[i-1].Timestamp) + w.step, Value: stale})
			}
			ts.Samples = append(ts.Samples, prompb.Sample{Timestamp: t, Value: float64(p.Value)})
			if at[t]++; limit > 0 && at[t] > limit {
				return nil, fmt.Errorf("exceeded limit of %d", limit)
			}
		}
		if len(s.Values) > 0 {
			began[key] = int64(s.Values[0].Timestamp) == w.first
			if last := int64(s.Values[len(s.Values)-1].Timestamp); last < w.last {
				ts.Samples = append(ts.Samples, prompb.Sample{Timestamp: last + w.step, Value: stale})
			} else {
				ends[key] = ls
			}
		}
		out = append(out, ts)
	}
	for key, ls := range r.there {
		marker := prompb.Sample{Timestamp: w.first, Value: stale}
		i, again := seen[key]
		switch {
		case began[key]:
		case again:
			out[i].Samples = slices.Insert(out[i].Samples, 0, marker)
		default:
			out = append(out, prompb.TimeSeries{Labels: ls, Samples: []prompb.Sample{marker}})
		}
	}
	r.there = ends
	return out, nil
}

// named returns the labels with which a series is written, and their text.
func (r *pastRule) named(m model.Metric) (string, []prompb.Label) {
	b := labels.NewBuilder(labels.EmptyLabels())
	for name, v := range m {
		b.Set(string(name), string(v))
	}
	b.Set(model.MetricNameLabel, r.Name).Del(series.TemporalityLabel) // Resampled deltas do not add up.
	r.Labels.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
	ls := b.Labels()
	var out []prompb.Label
	ls.Range(func(l labels.Label) {
		out = append(out, prompb.Label{Name: strings.Clone(l.Name), Value: strings.Clone(l.Value)})
	})
	return ls.String(), out
}
