package alarmtest

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
	"github.com/stretchr/testify/require"
)

// Times count from the Unix epoch.
const (
	scrapeInterval = 15 * time.Second
	// onset is when a fault or a disturbance begins. No query looks further back than that.
	onset = 6 * time.Hour
	end   = onset + 3*time.Hour

	forever = end
	// bootTime is when the processes have started that don't restart.
	bootTime = -30 * 24 * time.Hour
)

// gone is the value of a series that its target does not expose.
var gone = math.Float64frombits(value.StaleNaN)

// The faults that belong to no single metric.
const (
	targetDown      = "target_down"
	allTargetsDown  = "all_targets_down"
	flinkJobRemoved = "flink_job_removed"
)

// world is what happens from the onset on. Each job has two targets. The zero value leaves them healthy.
type world struct {
	// fault is the name of a real event on the first target of each job.
	fault string
	// singleError has retried counters go up by one, in the first scrape after the onset.
	singleError bool

	// The other fields are disturbances. They affect the first target of each job, or with all both.
	all bool
	// down is how long scrapes fail.
	down time.Duration
	// vanishes ends the series without stale markers, as when the node dies that scrapes itself.
	vanishes bool
	// restarts starts the process anew, just before the first scrape that succeeds.
	restarts bool
	// begins leaves out all earlier samples.
	begins bool
}

// sample returns what a scrape stores for a metric of a target. ok is false if it stores nothing.
func (w world) sample(m metric, first bool, at time.Duration) (v float64, ok bool) {
	disturbed, begun := first || w.all, at >= onset
	if disturbed && (w.begins && !begun || w.vanishes && begun) {
		return 0, false
	}
	if disturbed && begun && at < onset+w.down {
		if m.series == "up" {
			return 0, true
		}
		return gone, true
	}
	if first && begun && w.fault == flinkJobRemoved && strings.HasPrefix(m.series, "flink_jobmanager_job_") {
		return gone, true
	}

	state := moment{now: at.Seconds(), started: bootTime.Seconds(), first: first, singleError: w.singleError && first && at > onset}
	if disturbed && begun && w.restarts {
		state.started, state.restarted = (onset + w.down - time.Second).Seconds(), true
	}
	if first && begun && w.fault == m.faultName() {
		state.faulty, state.faultAge = true, (at - onset).Seconds()
	}
	return m.value(state), true
}

func (m metric) name() string {
	name, _, _ := strings.Cut(m.series, "{")
	return name
}

func (m metric) faultName() string { return cmp.Or(m.fault, m.name()) }

// store has the series of a world by their metric names. It generates them when they are first selected.
type store struct {
	t      *testing.T
	world  world
	rules  []query
	series map[string][]promql.Series
}

func newStore(t *testing.T, w world, rules []query) *store {
	switch w.fault {
	case targetDown:
		w.down = forever
	case allTargetsDown:
		w.down, w.all = forever, true
	}
	return &store{t: t, world: w, rules: rules, series: map[string][]promql.Series{}}
}

func (s *store) named(name string) []promql.Series {
	if _, known := s.series[name]; known {
		return s.series[name]
	}
	if i := slices.IndexFunc(s.rules, func(q query) bool { return q.record == name }); i >= 0 {
		s.series[name] = s.recorded(s.rules[i])
	} else {
		s.series[name] = s.scraped(name)
	}
	require.NotEmpty(s.t, s.series[name], "add %s to metrics_test.go", name)
	return s.series[name]
}

func (s *store) scraped(name string) (all []promql.Series) {
	for _, job := range slices.Sorted(maps.Keys(jobs)) {
		for _, m := range slices.Concat(jobs[job], []metric{constant("up", 1)}) {
			if m.name() == name {
				all = append(all, s.scrape(m, job, "a"), s.scrape(m, job, "b"))
			}
		}
	}
	return all
}

func (s *store) scrape(m metric, job, target string) promql.Series {
	own, err := promQL.ParseMetric(m.series)
	require.NoError(s.t, err)
	b := labels.NewBuilder(own).Set("cluster", "prod").Set("job", job).Set("instance", job+"-"+target)
	if strings.HasPrefix(m.series, "flink_") {
		b.Set("host", target).Set("job_id", target).Set("job_name", target)
	}

	series := promql.Series{Metric: b.Labels()}
	for at := time.Duration(0); at <= end; at += scrapeInterval {
		if v, ok := s.world.sample(m, target == "a", at); ok {
			series.Floats = append(series.Floats, promql.FPoint{T: at.Milliseconds(), F: v})
		}
	}
	return series
}

// recorded returns the results of a recording rule, with stale markers where it has none.
func (s *store) recorded(rule query) (all []promql.Series) {
	const from = onset - 2*time.Hour
	for _, result := range s.rangeQuery(rule.expr, from, end) {
		series := promql.Series{Metric: labels.NewBuilder(result.Metric).Set(model.MetricNameLabel, rule.record).Labels()}
		for i, p := range result.Floats {
			series.Floats = append(series.Floats, p)
			if next := p.T + step.Milliseconds(); i+1 == len(result.Floats) || result.Floats[i+1].T != next {
				series.Floats = append(series.Floats, promql.FPoint{T: next, F: gone})
			}
		}
		all = append(all, series)
	}
	return all
}

func (s *store) selectSeries(_ bool, hints *promstorage.SelectHints, matchers ...*labels.Matcher) promstorage.SeriesSet {
	name := matchers[slices.IndexFunc(matchers, func(m *labels.Matcher) bool { return m.Name == model.MetricNameLabel })].Value
	set := &seriesSet{}
	for _, series := range s.named(name) {
		if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(series.Metric.Get(m.Name)) }) {
			from, _ := slices.BinarySearchFunc(series.Floats, hints.Start, func(p promql.FPoint, t int64) int { return cmp.Compare(p.T, t) })
			series.Floats = series.Floats[from:]
			set.rest = append(set.rest, promql.NewStorageSeries(series))
		}
	}
	return set
}

var (
	promQL = parser.NewParser(parser.Options{})
	engine = promql.NewEngine(promql.EngineOpts{MaxSamples: 1e7, Timeout: time.Hour, EnableAtModifier: true, Parser: promQL})
)

const (
	step = scrapeInterval
	// queryLag is the time from a scrape to the next step. The longer it is, the more rate and increase extrapolate.
	queryLag = 12 * time.Second
)

func (s *store) rangeQuery(expr string, from, to time.Duration) promql.Matrix {
	source := &promstorage.MockQueryable{MockQuerier: &promstorage.MockQuerier{SelectMockFunction: s.selectSeries}}
	first := time.Unix(0, 0).Add(queryLag)
	q, err := engine.NewRangeQuery(s.t.Context(), source, nil, expr, first.Add(from), first.Add(to), step)
	require.NoError(s.t, err, expr)
	result, err := q.Exec(s.t.Context()).Matrix() // The query stays open, since closing it would recycle the result.
	require.NoError(s.t, err, expr)
	return result
}

type seriesSet struct {
	rest []promstorage.Series
	at   promstorage.Series
}

func (s *seriesSet) Next() bool {
	if len(s.rest) == 0 {
		return false
	}
	s.at, s.rest = s.rest[0], s.rest[1:]
	return true
}

func (s *seriesSet) At() promstorage.Series          { return s.at }
func (*seriesSet) Err() error                        { return nil }
func (*seriesSet) Warnings() annotations.Annotations { return nil }
