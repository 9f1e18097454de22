package querier_test

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// accuracy is what docs/reference/data-lifecycle.md promises of a function over whole windows.
type accuracy int

const (
	pointwise   accuracy = iota // It has no range, and is exact at the end of a window.
	exact                       // for floats, and for regularly scraped native histograms
	exactFloats                 // for floats only
	inexact                     // It is estimated or has no value.
)

// downsampledFunctions has every function, by its accuracy.
var downsampledFunctions = map[accuracy]string{
	pointwise: `abs absent acos acosh asin asinh atan atanh ceil clamp clamp_max clamp_min cos cosh day_of_month day_of_week day_of_year
		days_in_month deg end exp floor histogram_avg histogram_count histogram_fraction histogram_quantile histogram_quantiles histogram_stddev
		histogram_stdvar histogram_sum hour info label_join label_replace ln log10 log2 max_of min_of minute month pi rad range round scalar sgn
		sin sinh sort sort_by_label sort_by_label_desc sort_desc sqrt start start_timestamp step tan tanh time timestamp vector year`,
	exact:       `absent_over_time delta first_over_time increase last_over_time present_over_time rate resets`,
	exactFloats: `avg_over_time changes count_over_time max_over_time min_over_time sum_over_time`,
	inexact: `deriv double_exponential_smoothing idelta integral irate mad_over_time predict_linear quantile_over_time stddev_over_time
		stdvar_over_time ts_of_first_over_time ts_of_last_over_time ts_of_max_over_time ts_of_min_over_time`,
}

// downsampledOperators has every binary and aggregation operator.
const downsampledOperators = `+ - * / % ^ atan2 == != < <= > >= and or unless </ >/
	avg bottomk count count_values group limit_ratio limitk max min quantile stddev stdvar sum topk`

// form is an expression in which $v stands for an instant selector, and $r for a range.
type form struct {
	name, text string
	accuracy   accuracy
}

// downsampledForms returns an expression for each function and operator. It fails if the tables lack one.
func downsampledForms(t *testing.T) (forms []form) {
	t.Helper()
	special := map[string]string{
		"label_replace": `label_replace($v, "job", "x", "", "")`, "histogram_quantiles": `histogram_quantiles($v, "q", 0.5)`,
		"info": `info($v, {__name__="state"})`, "integral": "integral($r)",
		"topk": "topk(1, $v)", "bottomk": "bottomk(1, $v)", "limitk": "limitk(1, $v)", "limit_ratio": "limit_ratio(1, $v)",
		"quantile": "quantile(0.5, $v)", "count_values": `count_values("v", $v)`,
	}
	arguments := map[parser.ValueType]string{
		parser.ValueTypeVector: "$v", parser.ValueTypeMatrix: "$r", parser.ValueTypeScalar: "0.5", parser.ValueTypeString: `"x"`,
	}
	var listed []string
	for _, accuracy := range slices.Sorted(maps.Keys(downsampledFunctions)) {
		for name := range strings.FieldsSeq(downsampledFunctions[accuracy]) {
			listed = append(listed, name)
			require.Contains(t, parser.Functions, name)
			var args []string
			for _, arg := range parser.Functions[name].ArgTypes {
				args = append(args, arguments[arg])
			}
			require.Equal(t, accuracy != pointwise, slices.Contains(args, "$r"), name)
			text, ok := special[name]
			if !ok {
				text = name + "(" + strings.Join(args, ", ") + ")"
			}
			forms = append(forms, form{name, text, accuracy})
		}
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(parser.Functions)), listed, "every function needs a row in downsampledFunctions")
	var operators []string
	for _, item := range slices.Sorted(maps.Keys(parser.ItemTypeStr)) {
		name := parser.ItemTypeStr[item]
		switch text, ok := special[name]; {
		case item.IsAggregator() && ok:
			forms = append(forms, form{name, text, pointwise})
		case item.IsAggregator():
			forms = append(forms, form{name, name + "($v)", pointwise})
		case item == parser.TRIM_UPPER, item == parser.TRIM_LOWER:
			forms = append(forms, form{name, "$v " + name + " 2", pointwise})
		case item.IsOperator() && item != parser.AT && item != parser.EQL_REGEX && item != parser.NEQ_REGEX:
			forms = append(forms, form{name, "$v " + name + " steady_total", pointwise})
		default:
			continue
		}
		operators = append(operators, name)
	}
	require.ElementsMatch(t, operators, strings.Fields(downsampledOperators), "every operator needs an entry in downsampledOperators")
	return append(forms, form{"selector", "$v", pointwise}, form{"negation", "-$v", pointwise})
}

// downsampledPair has an engine with raw samples only, and engines over the same series with the older ones downsampled.
type downsampledPair struct {
	t       *testing.T
	rng     *rand.Rand
	width   int64
	samples map[string][]series.Sample
	raw     *querier.Engine
	engines []*querier.Engine // one node, and those of a cluster of three
	metrics *prometheus.Registry
	marked  int // answers with a note about downsampling
	clean   int // answers over downsampled data without one
}

const lookbackMillis = 300_000

func newDownsampledPair(t *testing.T, seed uint64, width int64) *downsampledPair {
	t.Helper()
	p := &downsampledPair{t: t, rng: rand.New(rand.NewPCG(seed, uint64(width))), width: width, metrics: prometheus.NewRegistry()}
	p.samples = downsampledSamples(p.rng, width)
	opts := querier.Options{Features: []string{"promql-experimental-functions"}}
	engine := func(all []chunk.Series) *querier.Engine {
		e, err := querier.New(&unchangingStore{fixedStore{series: all}}, opts)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, e.Close()) })
		return e
	}
	p.raw = engine(downsampledSeries(t, p.rng, p.samples, 0))
	all := downsampledSeries(t, p.rng, p.samples, width)
	opts.CacheBytes = 64 << 20
	stores := []*unchangingStore{{}, {}, {}}
	c := queriertest.NewCluster(t, []leaf.Store{stores[0], stores[1], stores[2]}, 1, opts)
	for i, store := range stores {
		store.series = slices.DeleteFunc(slices.Clone(all), func(s chunk.Series) bool { return !c.Holds(i, s.Labels) })
	}
	opts.Registerer = p.metrics
	p.engines = append([]*querier.Engine{engine(all)}, c.Engines...)
	return p
}

// steps are the steps of a query, in milliseconds. A single one is an instant query.
type steps struct{ start, end, step int64 }

// response has the points of each series by time, and the notes about downsampling.
type response struct {
	points map[string]map[int64]promql.Sample
	notes  []string
}

func (p *downsampledPair) ask(e *querier.Engine, expr string, s steps) response {
	p.t.Helper()
	var r *querier.Result
	var err error
	if s.start == s.end {
		r, err = e.Instant(context.Background(), expr, time.UnixMilli(s.start), querier.QueryOptions{})
	} else {
		w := querier.Window{Start: time.UnixMilli(s.start), End: time.UnixMilli(s.end), Step: time.Duration(s.step) * time.Millisecond}
		r, err = e.Range(context.Background(), expr, w, querier.QueryOptions{})
	}
	require.NoError(p.t, err, expr)
	defer r.Close()
	a := response{points: map[string]map[int64]promql.Sample{}}
	for _, one := range matrix(r.Value) {
		points := map[int64]promql.Sample{}
		for _, f := range one.Floats {
			points[f.T] = promql.Sample{F: f.F}
		}
		for _, h := range one.Histograms {
			points[h.T] = promql.Sample{F: h.H.Count, H: h.H.Copy()}
		}
		a.points[one.Metric.String()] = points
	}
	for text, note := range r.Warnings {
		if estimate.IsNote(note) {
			a.notes = append(a.notes, text)
		}
	}
	return a
}

// differsFrom describes a difference from the raw answer at or after a time, or returns "".
func (a response) differsFrom(raw response, from int64) string {
	near := func(x, y float64) bool { return close(x, y) || math.Abs(x-y) <= 1e-9*max(1, math.Abs(x)) }
	for _, pair := range [][2]response{{a, raw}, {raw, a}} {
		for name, points := range pair[0].points {
			for t := range points {
				want, inRaw := raw.points[name][t]
				got, inOurs := a.points[name][t]
				same := inRaw == inOurs && near(want.F, got.F) && (want.H == nil) == (got.H == nil)
				if same && want.H != nil {
					same = near(want.H.Sum, got.H.Sum) && slices.EqualFunc(want.H.Compact(0).PositiveBuckets, got.H.Compact(0).PositiveBuckets, near)
				}
				if !same && t >= from {
					return fmt.Sprintf("%s at %d: %v (present: %t), but %v (%t) from raw samples", name, t-rawFrom, got, inOurs, want, inRaw)
				}
			}
		}
	}
	return ""
}

// probe is a query with what is known about it.
type probe struct {
	expr  string
	steps steps
	reach int64 // how far before its step it reads
	exact bool  // The manual calls it exact.
	// sensible checks the estimates; it may be nil.
	sensible func(raw, got response) string
}

// check runs a query with a cold cache, then a part of it and the part that lies in raw data with a warm one, on a single
// node and on a cluster.
func (p *downsampledPair) check(q probe) {
	p.t.Helper()
	s := q.steps
	all := []steps{s}
	if n := (s.end - s.start) / s.step; n > 1 {
		all = append(all, steps{s.start + p.rng.Int64N(n)*s.step, s.end, s.step})
		if start := s.start + (rawFrom+q.reach-s.start+s.step-1)/s.step*s.step; s.start < start && start < s.end {
			all = append(all, steps{start, s.end, s.step})
		}
	}
	engines := []*querier.Engine{p.engines[0], p.engines[1+p.rng.IntN(3)]}
	for _, s := range all {
		raw := p.ask(p.raw, q.expr, s)
		var answers []response
		for i, e := range engines {
			got := p.ask(e, q.expr, s)
			if answers = append(answers, got); got.differsFrom(answers[0], math.MinInt64) != "" {
				p.t.Errorf("%s %+v: a cluster differs from a single node: %s", q.expr, s, got.differsFrom(answers[0], math.MinInt64))
			}
			where := fmt.Sprintf("%s from %d to %d step %d on %d nodes; notes: %q", q.expr, s.start-rawFrom, s.end-rawFrom, s.step, 1+2*i, got.notes)
			from := rawFrom + q.reach
			if len(got.notes) == 0 {
				from = math.MinInt64
			}
			if wrong := got.differsFrom(raw, from); wrong != "" {
				p.t.Errorf("%s: %s", where, wrong)
			}
			switch {
			case q.exact || s.start >= rawFrom+q.reach:
				if len(got.notes) > 0 {
					p.t.Errorf("%s: the answer is exact", where)
				}
			case len(got.notes) > 0:
				p.marked++
			}
			if len(got.notes) == 0 && s.start < rawFrom {
				p.clean++
			}
			if q.sensible == nil {
				continue
			}
			if wrong := q.sensible(raw, got); wrong != "" {
				p.t.Errorf("%s: %s", where, wrong)
			}
		}
	}
}

func (p *downsampledPair) pick(from ...string) string { return from[p.rng.IntN(len(from))] }

func duration(ms int64) string { return model.Duration(time.Duration(ms) * time.Millisecond).String() }

// steps returns steps from downsampled into raw data, or a single step. Aligned ones lie at the ends of windows. No range
// of up to five windows reaches before the first sample.
func (p *downsampledPair) steps(aligned bool) steps {
	s := steps{start: rawFrom - (1+p.rng.Int64N(oldWindows-5))*p.width, step: p.width * (1 + p.rng.Int64N(2))}
	if !aligned {
		s.start += p.rng.Int64N(p.width)
		if p.rng.IntN(2) == 0 {
			s.step = p.width/5 + p.rng.Int64N(p.width)
		}
	}
	if s.end = s.start; p.rng.IntN(4) > 0 {
		s.end += (rawFrom + (rawWindows-1)*p.width - s.start) / s.step * s.step
	}
	return s
}

// length returns the length of a range of up to three windows.
func (p *downsampledPair) length(aligned bool) int64 {
	whole := (1 + p.rng.Int64N(3)) * p.width
	switch n := p.rng.IntN(3); {
	case aligned:
		return whole
	case n == 0:
		return whole - p.width + scrape // $__rate_interval
	case n == 1:
		return scrape * (1 + p.rng.Int64N(8))
	}
	return 1 + p.rng.Int64N(whole)
}

// probe fills in a form. With subquery its range is a subquery, or it is itself inside one.
func (p *downsampledPair) probe(f form, metric string, aligned, subquery bool) probe {
	q := probe{steps: p.steps(aligned || p.rng.IntN(3) == 0), reach: lookbackMillis, exact: aligned}
	offset, length := "", p.length(aligned)
	if p.rng.IntN(4) == 0 {
		offset, q.reach = " offset "+duration(p.width), q.reach+p.width
	}
	resolution := duration(p.width)
	if !aligned {
		resolution = duration(p.width / (2 + p.rng.Int64N(4)))
	}
	q.expr = strings.ReplaceAll(f.text, "$v", metric+offset)
	// Sets are evaluated by Prometheus' engine, and so is a subquery that contains one.
	inner := fmt.Sprintf(p.pick("(%s)", "(%s and steady_total)"), metric+offset)
	switch {
	case f.accuracy == pointwise && subquery && strings.Contains(f.text, "$v") && f.name != "scalar":
		q.expr, q.reach = fmt.Sprintf("last_over_time((%s)[%s:%s])", q.expr, duration(length), resolution), q.reach+length
	case f.accuracy == pointwise:
	case subquery:
		q.expr, q.reach = strings.ReplaceAll(f.text, "$r", fmt.Sprintf("%s[%s:%s]", inner, duration(length), resolution)), q.reach+length
	default:
		q.expr, q.reach = strings.ReplaceAll(f.text, "$r", fmt.Sprintf("%s[%s]%s", metric, duration(length), offset)), q.reach+length
		floats, counts := slices.Contains(allFloats, metric), f.name == "rate" || f.name == "increase"
		q.exact = aligned && (f.accuracy == exact && slices.Contains(steadyNatives, metric) ||
			(f.accuracy == exact || f.accuracy == exactFloats) && floats && (!counts || slices.Contains(counterFloats, metric)))
		switch p.rng.IntN(5) {
		case 0:
			q.expr = fmt.Sprintf("last_over_time((%s or vector(0))[%s:%[2]s])", q.expr, duration(p.width))
			q.reach, q.exact = q.reach+p.width, q.exact && (!floats || strings.HasSuffix(f.name, "sent_over_time"))
		case 1: // Of histograms, Prometheus' engine evaluates this too.
			q.expr += " * 2"
		}
	}
	return q
}

// TestDownsampledProperties holds the rules of docs/reference/data-lifecycle.md for every function, operator and subquery.
//
//  1. A value equals that of raw samples, or the answer has an info or a warning. Steps in raw data always do.
//  2. What the manual calls exact has no info.
//  3. Estimates are sensible.
func TestDownsampledProperties(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	forms := downsampledForms(t)
	for seed := range dataSets(t, *differentialTime, func() {}) {
		width := []int64{5, 15, 60, 5}[seed%4] * 60_000
		t.Run(fmt.Sprintf("seed %d, %s", seed, duration(width)), func(t *testing.T) {
			p := newDownsampledPair(t, seed, width)
			for _, f := range forms {
				rounds := 1
				if f.accuracy == exact || f.accuracy == exactFloats || f.name == "selector" {
					rounds = 6
				}
				for range rounds {
					for _, metrics := range [][]string{allFloats, allNatives} {
						for _, aligned := range []bool{true, false} {
							p.check(p.probe(f, p.pick(metrics...), aligned, p.rng.IntN(3) == 0))
						}
					}
				}
			}
			for range 20 {
				p.check(p.steadyRate())
				p.check(p.gaugeBounds())
				p.check(p.noOutage())
				p.check(p.rateInterval())
			}
			require.Greater(t, p.marked, 500)
			require.Greater(t, p.clean, 500)
			require.Greater(t, cachedSteps(t, p.metrics), 1000.0, "the cache must have been warm")
		})
	}
}

func cachedSteps(t *testing.T, g prometheus.Gatherer) float64 {
	t.Helper()
	families, err := g.Gather()
	require.NoError(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "barograph_result_cache_steps_total" && m.GetLabel()[0].GetValue() == "cached" {
				return m.GetCounter().GetValue()
			}
		}
	}
	return 0
}

// each returns the first complaint about a point of the raw answer, and complains if the other answer lacks one.
func each(check func(t int64, want, got float64) string) func(raw, got response) string {
	return func(raw, got response) string {
		for name, points := range raw.points {
			for t, want := range points {
				point, ok := got.points[name][t]
				if !ok {
					return fmt.Sprintf("%s has no value at %d", name, t-rawFrom)
				}
				if wrong := check(t, want.F, point.F); wrong != "" {
					return fmt.Sprintf("%s at %d: %v for %v: %s", name, t-rawFrom, point.F, want.F, wrong)
				}
			}
		}
		return ""
	}
}

// steadyRate is a rate of a steady counter or histogram, which lacks no point and is within 2 %.
func (p *downsampledPair) steadyRate() probe {
	length, metric := p.length(false), p.pick(slices.Concat(steadyFloats, steadyNatives)...)
	q := probe{steps: p.steps(false), reach: length + lookbackMillis + 60_000}
	q.expr = fmt.Sprintf(p.pick("%s(%s[%s])", "%s(%s[%s])", "%s(%s[%s:15s])", "last_over_time((%s(%s[%s]) and steady_total)[1m:1m])"),
		p.pick("rate", "increase", "irate"), metric, duration(length))
	if p.rng.IntN(4) == 0 { // The range reaches before the first sample.
		q.steps.start, q.steps.end = q.steps.start-5*p.width, q.steps.end-5*p.width
	}
	q.sensible = closeTo(0.02)
	return q
}

// gaugeBounds is an estimate of a gauge, which lies between the extremes of the windows that it touches.
func (p *downsampledPair) gaugeBounds() probe {
	length, metric := p.length(false), p.pick(gaugeFloats...)
	q := probe{steps: p.steps(false), expr: p.pick(metric, "sort("+metric+")")}
	if p.rng.IntN(4) > 0 {
		q.expr = fmt.Sprintf("%s_over_time(%s[%s])", p.pick("min", "max", "avg", "first", "last"), metric, duration(length))
	} else {
		length = lookbackMillis
	}
	if p.rng.IntN(3) == 0 {
		q.expr, length = "max_over_time(("+q.expr+" and steady_total)[1m:1m])", length+60_000
	}
	q.reach = length + lookbackMillis
	q.sensible = func(_, got response) string {
		return each(func(t int64, _, v float64) string {
			least, most := math.Inf(1), math.Inf(-1)
			from, to := (t-length)/p.width*p.width, (t+p.width-1)/p.width*p.width
			for _, s := range p.samples[metric] {
				if from < s.T && s.T <= to && !s.Stale() {
					least, most = min(least, s.V), max(most, s.V)
				}
			}
			if v < least || v > most {
				return fmt.Sprintf("not between %v and %v", least, most)
			}
			return ""
		})(got, got)
	}
	return q
}

// noOutage asks whether samples exist. The answer must be yes wherever it is for raw samples.
func (p *downsampledPair) noOutage() probe {
	length, metric := p.length(false), p.pick(slices.Concat(allFloats, steadyNatives, []string{"restarts_seconds", "brief_seconds"})...)
	q := probe{steps: p.steps(false), reach: length + lookbackMillis, sensible: each(func(int64, float64, float64) string { return "" })}
	q.expr = fmt.Sprintf(p.pick(
		"present_over_time(%s[%s])", "vector(1) unless on () absent_over_time(%s[%s])",
		"count(%s) # %s", "vector(1) unless on () absent(%s) # %s", "group(sort_desc(%s and steady_total)) # %s",
	), metric, duration(length))
	return q
}

// rateInterval is a rate with Grafana's $__rate_interval, which is exact for evenly spaced samples.
func (p *downsampledPair) rateInterval() probe {
	length := p.length(true) + scrape
	expr := fmt.Sprintf("rate(%s[%s])", p.pick(slices.Concat(steadyFloats, steadyNatives, []string{"restarts_total"})...), duration(length))
	return probe{expr: expr, steps: p.steps(true), reach: length, exact: true}
}
