package empty

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

const (
	maxNearest = 5
	maxValues  = 10
	// maxMatchers is the most matchers of a selector that are tried one by one.
	maxMatchers = 16
)

// The earliest and the latest time that is read.
const (
	earliest = math.MinInt64 / 4
	latest   = math.MaxInt64 / 4
)

// selector explains why a selector has no samples from mint to maxt.
func (s *search) selector(n *parser.VectorSelector, mint, maxt int64, likely []string) error {
	q := selection{search: s, mint: mint, maxt: maxt, places: find(s.text, int(n.PosRange.Start)), likely: likely}
	q.Reason = Reason{Begin: q.places.begin, End: q.places.end, Selector: short(s.text[q.places.begin:q.places.end])}
	for _, m := range n.LabelMatchers {
		if m.Name == model.MetricNameLabel && m.Type == labels.MatchEqual && q.name == nil {
			q.name = m
		} else {
			q.others = append(q.others, m)
		}
	}
	for _, step := range []func(all []*labels.Matcher) (bool, error){q.ended, q.metric, q.matcher, q.together} {
		if done, err := step(n.LabelMatchers); err != nil || done {
			s.add(q.Reason)
			return err
		}
	}
	return nil
}

// selection is a selector without results.
type selection struct {
	*search
	Reason
	mint, maxt int64
	places     places
	name       *labels.Matcher // nil unless the selector names one metric
	others     []*labels.Matcher
	likely     []string
}

func (q *selection) any(ms ...*labels.Matcher) (bool, error) {
	return q.data.Any(q.ctx, q.mint, q.maxt, ms)
}

// with returns the matchers, with the metric's name if there is one.
func (q *selection) with(ms ...*labels.Matcher) []*labels.Matcher {
	if q.name == nil {
		return ms
	}
	return append([]*labels.Matcher{q.name}, ms...)
}

// of returns " of" with the metric's name, to follow "series" in a sentence.
func (q *selection) of() string {
	if q.name == nil {
		return ""
	}
	return " of " + q.name.Value
}

// ended looks for samples before or after the time range.
func (q *selection) ended(all []*labels.Matcher) (bool, error) {
	last, ok, err := q.lastBefore(all, q.maxt)
	if err != nil || ok {
		q.Cause = OtherTime
		q.Text = fmt.Sprintf("%s has no values in this time range. Its last sample came at %s.", q.Selector, at(last))
		q.Last = seconds(last)
		return true, err
	}
	if some, err := q.data.Any(q.ctx, q.maxt+1, latest, all); err != nil || !some {
		return false, err
	}
	q.Cause = OtherTime
	q.Text = q.Selector + " has no values in this time range, only later ones."
	return true, nil
}

// metric checks whether the metric exists.
func (q *selection) metric([]*labels.Matcher) (bool, error) {
	if q.name == nil {
		return false, nil
	}
	if some, err := q.any(q.name); err != nil || some {
		return false, err
	}
	q.Label = model.MetricNameLabel
	if last, ok, err := q.lastBefore([]*labels.Matcher{q.name}, q.maxt); err != nil || ok {
		q.Cause, q.Last = OtherTime, seconds(last)
		q.Text = fmt.Sprintf("%s has no values in this time range. Its last sample came at %s.", q.name.Value, at(last))
		return true, err
	}
	q.Cause, q.Text = NoMetric, fmt.Sprintf("There is no metric named %s.", q.name.Value)
	names, err := q.data.LabelValues(q.ctx, model.MetricNameLabel, q.mint, q.maxt, nil)
	if err == nil && len(names) == 0 {
		q.Text = "There are no samples at all in this time range."
		names, err = q.data.LabelValues(q.ctx, model.MetricNameLabel, earliest, latest, nil)
	}
	if err != nil {
		return true, err
	}
	if len(names) == 0 {
		q.Text = "There are no samples at all: nothing has been stored yet."
	}
	if slices.Contains(names, q.name.Value) { // The index keeps the names of deleted series for a while.
		q.Text = fmt.Sprintf("%s has no samples. They may have been deleted.", q.name.Value)
		return true, nil
	}
	q.Nearest = Nearest(q.name.Value, names, maxNearest, q.likely...)
	for _, name := range q.Nearest {
		q.Changes = append(q.Changes, q.places.rename(name))
	}
	return true, nil
}

// matcher looks for a matcher that selects no series even alone.
func (q *selection) matcher([]*labels.Matcher) (bool, error) {
	for _, m := range q.others[:min(len(q.others), maxMatchers)] {
		if some, err := q.any(q.with(m)...); err != nil {
			return false, err
		} else if !some {
			return true, q.alone(m)
		}
	}
	return false, nil
}

// alone explains why a matcher selects no series of the metric.
func (q *selection) alone(m *labels.Matcher) error {
	q.Label = m.Name
	place, placed := q.places.of(m)
	values, err := q.values(m)
	if err != nil {
		return err
	}
	switch {
	case len(values) > 0 && m.Matches(""):
		q.Cause = NoValue
		q.Values = values[:min(len(values), maxValues)]
		q.Text = fmt.Sprintf("All series%s have a value of %s that %s excludes: %s.", q.of(), m.Name, m, listed(q.Values))
		if placed && len(q.places.matchers) > 1 || q.name != nil {
			q.Changes = append(q.Changes, q.places.without(q.text, place))
		}
		return nil
	case len(values) > 0:
		q.Cause = NoValue
		q.Values = ranked(m.Value, values, maxValues)
		q.Text = fmt.Sprintf("No series%s has %s.", q.of(), m)
		if m.Type == labels.MatchNotEqual || m.Type == labels.MatchNotRegexp {
			q.Text = fmt.Sprintf("%s excludes all series%s.", m, q.of())
		}
		if len(values) > maxValues {
			q.Text += fmt.Sprintf(" The label has %d other values.", len(values))
		}
		if placed {
			for _, v := range q.Values {
				q.Changes = append(q.Changes, place.revalue(v))
			}
		}
		return nil
	}
	names, err := q.data.LabelNames(q.ctx, q.mint, q.maxt, q.with())
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == model.MetricNameLabel || n == m.Name })
	q.Cause, q.Text = NoLabel, fmt.Sprintf("No series%s has the label %s.", q.of(), m.Name)
	if len(names) > 0 {
		q.Nearest = ranked(m.Name, names, maxNearest)
	}
	if placed {
		for _, name := range Nearest(m.Name, names, maxNearest) {
			meant, err := labels.NewMatcher(m.Type, name, m.Value)
			if err != nil {
				return err
			}
			if some, err := q.any(q.with(meant)...); err != nil {
				return err
			} else if some {
				q.Changes = append(q.Changes, place.relabel(name))
			}
		}
		if q.name != nil || len(q.places.matchers) > 1 {
			q.Changes = append(q.Changes, q.places.without(q.text, place))
		}
	}
	return nil
}

// values returns the values of the matcher's label: of the series that the other matchers select, or if these select
// none, of the whole metric. It leaves out the very value that the matcher asks for: the index keeps the labels of
// deleted series for a while.
func (q *selection) values(m *labels.Matcher) ([]string, error) {
	others := q.with(slices.DeleteFunc(slices.Clone(q.others), func(o *labels.Matcher) bool { return o == m })...)
	values, err := q.data.LabelValues(q.ctx, m.Name, q.mint, q.maxt, others)
	if err == nil && len(values) == 0 && len(others) > len(q.with()) {
		values, err = q.data.LabelValues(q.ctx, m.Name, q.mint, q.maxt, q.with())
	}
	return slices.DeleteFunc(slices.Clone(values), func(v string) bool { return m.Type == labels.MatchEqual && v == m.Value }), err
}

// together finds the matchers without which the others select series, if each selects some alone.
func (q *selection) together([]*labels.Matcher) (bool, error) {
	others := q.others[:min(len(q.others), maxMatchers)]
	q.Cause = Together
	var drop []*labels.Matcher
	for i, m := range others {
		rest := q.with(slices.Concat(others[:i], others[i+1:])...)
		if len(rest) == 0 {
			continue
		}
		if some, err := q.any(rest...); err != nil {
			return false, err
		} else if some {
			drop = append(drop, m)
		}
	}
	if len(drop) == 0 {
		return true, q.apart(others)
	}
	texts := make([]string, len(drop))
	for i, m := range drop {
		texts[i] = m.String()
		place, placed := q.places.of(m)
		if !placed {
			continue
		}
		q.Changes = append(q.Changes, q.places.without(q.text, place))
		if i == len(drop)-1 && m.Type == labels.MatchEqual { // The last matcher is most often the wrong one.
			values, err := q.values(m)
			if err != nil {
				return false, err
			}
			q.Label, q.Values = m.Name, ranked(m.Value, values, maxValues)
			for _, v := range q.Values {
				q.Changes = append(q.Changes, place.revalue(v))
			}
		}
	}
	q.Text = fmt.Sprintf("No series%s matches all of these labels. Some match without %s.", q.of(), strings.Join(texts, ", or without "))
	return true, nil
}

// apart adds one matcher after the other, and names those with which no series is left.
func (q *selection) apart(others []*labels.Matcher) error {
	var kept, gone []string
	var ms []*labels.Matcher
	for _, m := range others {
		some, err := q.any(q.with(append(slices.Clone(ms), m)...)...)
		if err != nil {
			return err
		}
		if some {
			ms, kept = append(ms, m), append(kept, m.String())
		} else {
			gone = append(gone, m.String())
		}
	}
	q.Text = fmt.Sprintf("No series%s matches all of these labels. Series that match %s do not match %s.", q.of(), strings.Join(kept, " and "), strings.Join(gone, " or "))
	return nil
}

// The index tells at least the days of samples, and for the newest ones the chunks. So the search halves the time range
// until it is this short, and then reads samples.
const shortest = 2 * int64(time.Hour/time.Millisecond)

// lastBefore returns the time of the last sample up to maxt.
func (s *search) lastBefore(ms []*labels.Matcher, maxt int64) (int64, bool, error) {
	const day = 24 * int64(time.Hour/time.Millisecond)
	for range 4 {
		if some, err := s.data.Any(s.ctx, earliest, maxt, ms); err != nil || !some {
			return 0, false, err
		}
		span := shortest
		for ; span < maxt-earliest; span *= 2 {
			if some, err := s.data.Any(s.ctx, maxt-span, maxt, ms); err != nil {
				return 0, false, err
			} else if some {
				break
			}
		}
		// There are samples from maxt-span on, but none from maxt-none on.
		none := span / 2
		for span-none > shortest {
			half := (span + none) / 2
			if some, err := s.data.Any(s.ctx, maxt-half, maxt, ms); err != nil {
				return 0, false, err
			} else if some {
				span = half
			} else {
				none = half
			}
		}
		// If the index knows only days, the samples may lie anywhere in the day, and it reports its end.
		to := maxt
		if span > shortest {
			to = maxt - none
		}
		for _, back := range []int64{0, 2 * shortest, 6 * shortest, day} {
			from := maxt - span - back
			if t, ok, err := s.data.Newest(s.ctx, from, to, ms); err != nil || ok {
				return t, ok, err
			}
			to = from - 1
		}
		maxt = to
	}
	return 0, false, nil
}
