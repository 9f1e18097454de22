package querier_test

import (
	"context"
	"flag"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/deltas"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	differentialTime = flag.Duration("differential.time", 4*time.Second, "how long random queries are compared with promql")
	differentialSeed = flag.Uint64("differential.seed", 1, "of the first data set; 0 is a random one")
)

// dataSets returns the seeds of data sets to compare for some time. The first four are always compared, and then
// checkBounds is called: in some sets nearly nothing can be computed over columns.
func dataSets(t *testing.T, long time.Duration, checkBounds func()) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		begin, first := time.Now(), *differentialSeed
		if first == 0 {
			first = rand.Uint64()
			t.Logf("first seed: %d", first)
		}
		for seed := first; seed < first+4 || time.Since(begin) < long; seed++ {
			if t.Failed() || !yield(seed) {
				return
			}
			if seed == 4 {
				checkBounds()
			}
		}
	}
}

// TestDifferential compares evaluation over columns with Prometheus' engine: random expressions over random data at
// random times.
func TestDifferential(t *testing.T) {
	testenv.NoRace(t)
	cases, ours, left := 0, 0, 0
	checkBounds := func() {
		require.Greater(t, ours, cases/4)
		require.Greater(t, left, cases/100)
	}
	for seed := range dataSets(t, *differentialTime, checkBounds) {
		d := newDifferential(t, seed, false)
		for range 200 {
			d.compare()
			cases++
		}
		ours += d.parts("computed")
		left += d.parts("left")
	}
	t.Logf("%d queries: %d parts computed over columns, %d left to promql", cases, ours, left)
}

// TestDifferentialInCluster compares three nodes with one. One of the three may be down or have gaps.
func TestDifferentialInCluster(t *testing.T) {
	pushed, left := 0, 0
	for seed := range dataSets(t, *differentialTime, func() { require.Greater(t, 10*pushed, left) }) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { // The cluster ends with it.
			d := newDifferential(t, seed, true)
			for range 100 {
				d.compare()
			}
			pushed += d.counted("barograph_querier_pushed_parts_total", "computed")
			left += d.counted("barograph_querier_pushed_parts_total", "left")
		})
	}
	t.Logf("%d parts computed on the nodes that have their series, %d left", pushed, left)
}

// In these data sets, a series without values has the labels of a later one, once their names are dropped. That must not move
// the later one up in the order, which decides ties.
func TestOrderOfDuplicates(t *testing.T) {
	for _, tc := range []struct {
		seed uint64
		expr string
	}{
		{1564743293284367206, `topk by (g, i) (3, quantile_over_time(0.5, {__name__=~"gauge|req_total"}[5m] @ 1000))`},
		{4966978377311527894, `bottomk by (g) (2.9, quantile_over_time(0, {__name__=~".+_total"}[15s] @ 1000))`},
		{14623553903765545188, `topk(3, stdvar without () (deriv({__name__=~".+_total"}[1m] @ 1305)))`},
	} {
		d := newDifferential(t, tc.seed, false)
		d.compareWith(request{expr: tc.expr, ask: func(e *querier.Engine, opts querier.QueryOptions) (*querier.Result, error) {
			return e.Instant(t.Context(), tc.expr, time.UnixMilli(0), opts)
		}}, false)
		require.Equal(t, 1, d.parts("computed"), tc.expr)
	}
}

func TestNotes(t *testing.T) {
	for name, tc := range map[string]struct {
		seed  uint64
		expr  string
		at    int64
		notes int
	}{
		"the engine keeps the place of the one that it evaluates last": {1, `quantile by (i) (NaN, many + on () group_left () quantile(NaN, many))`, 1_800_000, 1},
		// A sample exactly as old as the lookback does not count. With it there would be a reset.
		"statistics begin with the first sample that counts": {11243319637617158476, `histogram_count(avg(natives{i=~"0|47"}))`, 3_045_000, 0},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDifferential(t, tc.seed, false)
			said := map[*querier.Engine][]string{}
			for _, e := range []*querier.Engine{d.plain, d.columns[0]} {
				r, err := e.Instant(context.Background(), tc.expr, time.UnixMilli(tc.at), querier.QueryOptions{})
				require.NoError(t, err)
				said[e] = notes(r, tc.expr)
				r.Close()
			}
			require.Len(t, said[d.plain], tc.notes)
			require.Equal(t, said[d.plain], said[d.columns[0]])
			require.Equal(t, 1, d.parts("computed"))
		})
	}
}

// The annotations of two expressions that were pushed down separately are merged in the order of the query.
func TestNotesOfPushedOperands(t *testing.T) {
	const oneReplica = 3 // the seed
	d := newDifferential(t, oneReplica, true)
	expr := "count(max_over_time(rate(gauge[5m])[3m:17s])) + count(increase(gauge[5m]))"
	d.compareWith(request{expr: expr, ask: func(e *querier.Engine, opts querier.QueryOptions) (*querier.Result, error) {
		return e.Instant(t.Context(), expr, time.UnixMilli(1_800_000), opts)
	}}, false)
	require.Positive(t, d.counted("barograph_querier_pushed_parts_total", "computed"))
}

// TestNamesMatched matches series by name, too. The results have no names, so two of them have the same labels.
func TestNamesMatched(t *testing.T) {
	d := newDifferential(t, 1, false)
	for _, e := range []*querier.Engine{d.plain, d.columns[0]} {
		_, err := e.Instant(context.Background(), `{__name__=~".+_total"} % on (__name__, i) {__name__=~".+_total"}`, time.UnixMilli(1_800_000), querier.QueryOptions{})
		require.EqualError(t, err, "vector cannot contain metrics with the same labelset")
	}
}

type differential struct {
	t       *testing.T
	seed    uint64
	rng     *rand.Rand
	store   *fixedStore
	columns []*querier.Engine // queried in turn
	plain   *querier.Engine
	again   *querier.Engine // plain, or one that finds the same series in any order
	asked   int
	metrics *prometheus.Registry // of the first engine in columns
	opts    querier.Options      // of all engines
	user    *scope.User          // who queries the engines in columns
	// ownChunks says that columns has the samples in other chunks, and so may select other series without any in the range.
	ownChunks bool
	// hasCache says that the engines in columns have a result cache.
	hasCache bool
	// slices is nil unless the engines in columns cut range queries into tiny slices.
	slices *sliceCounter
}

func newDifferential(t *testing.T, seed uint64, clustered bool) *differential {
	d := &differential{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 1))}
	d.store = &fixedStore{}
	d.store.fill(d.rng)
	features := []string{"promql-experimental-functions"}
	for _, f := range []string{"promql-delayed-name-removal", "use-start-timestamps", "type-and-unit-labels"} {
		if d.rng.IntN(4) == 0 {
			features = append(features, f)
		}
	}
	opts := querier.Options{Features: features, LookbackDelta: time.Duration(1+d.rng.IntN(300)) * time.Second}
	d.opts = opts
	open := func(plain bool) *querier.Engine {
		opts.Plain = plain
		e, err := querier.New(d.store, opts)
		require.NoError(t, err)
		return e
	}
	d.plain = open(true)
	d.again = d.plain
	d.metrics = prometheus.NewRegistry()
	opts.Registerer = d.metrics
	if clustered {
		opts.Plain = false
		d.columns = d.openCluster(opts)
	} else {
		d.columns = []*querier.Engine{open(false)}
	}
	return d
}

// openCluster returns the living ones of three nodes. The number of replicas depends on the seed.
func (d *differential) openCluster(opts querier.Options) []*querier.Engine {
	nodes, stores := make([]*fixedStore, 3), make([]leaf.Store, 3)
	for i := range nodes {
		nodes[i] = &fixedStore{}
		stores[i] = nodes[i]
	}
	replicas := 1 + int(d.seed%3)
	c := queriertest.NewCluster(d.t, stores, replicas, opts)
	engines := slices.Clone(c.Engines)
	for _, s := range d.store.series {
		for i, n := range nodes {
			if c.Holds(i, s.Labels) {
				n.series = append(n.series, s)
			}
		}
	}
	// With one replica, no node can replace another. With two, none can if the other replica has a gap.
	if killed := replicas > 1 && d.rng.IntN(2) == 0; killed {
		dead := d.rng.IntN(len(nodes))
		c.Kill(dead)
		engines = slices.Delete(engines, dead, dead+1)
		if replicas == 2 {
			return engines
		}
	}
	for i := range replicas { // If all replicas have gaps, some samples are read from one node and some from another.
		if from := d.rng.Int64N(4_000_000); replicas > 1 && i != 2 && d.rng.IntN(2) == 0 {
			c.AddGap(i, from, from+d.rng.Int64N(300_000))
		}
	}
	return engines
}

// parts returns the number of parts of queries with this result.
func (d *differential) parts(result string) int {
	return d.counted("barograph_querier_columnar_parts_total", result)
}

func (d *differential) counted(name, result string) int {
	families, err := d.metrics.Gather()
	require.NoError(d.t, err)
	for _, f := range families {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.GetMetric() {
			if m.GetLabel()[0].GetValue() == result {
				return int(m.GetCounter().GetValue())
			}
		}
	}
	return 0
}

// errorText returns an error without its match group. If several groups have duplicates, promql names the first one in
// the order of a map.
func errorText(err error) string {
	text, _, _ := strings.Cut(fmt.Sprint(err), " for the match group ")

	// This advice depends on whether the part of the query that promql has evaluated reads deltas.
	text, _, _ = strings.Cut(text, "; if a metric has both deltas and cumulative points")
	return text
}

// request is a random query.
type request struct {
	expr, times string
	window      querier.Window // zero if unknown, and for an instant query
	ask         func(*querier.Engine, querier.QueryOptions) (*querier.Result, error)
}

func (d *differential) request() request {
	q := request{expr: d.expr(3)}
	switch d.rng.IntN(40) {
	case 0:
		q.expr = d.selector()
	case 1, 2, 3:
		q.expr = d.join(2)
	case 4:
		q.expr = d.aggregation(d.join(2))
	case 5, 6:
		q.expr = d.local()
	case 7, 8:
		q.expr = d.aggregation(d.local())
	case 9, 10, 11, 12:
		q.expr = d.filteredJoin()
	}
	return d.atRandomTimes(q.expr)
}

// atRandomTimes returns an instant query or a range query of an expression.
func (d *differential) atRandomTimes(expr string) request {
	q := request{expr: expr}
	align := d.pickGrid()
	start := (d.rng.Int64N(4_000_000) - 200_000) / align * align
	if d.slices == nil && d.rng.IntN(3) == 0 {
		q.times = fmt.Sprintf("at %d", start)
		q.ask = func(e *querier.Engine, opts querier.QueryOptions) (*querier.Result, error) {
			return e.Instant(d.context(e), q.expr, time.UnixMilli(start), opts)
		}
		return q
	}
	step := (1 + d.rng.Int64N(200_000/align)) * align
	end := start + d.rng.Int64N(30)*step + d.rng.Int64N(step)
	return d.rangeQuery(expr, querier.Window{Start: time.UnixMilli(start), End: time.UnixMilli(end), Step: time.Duration(step) * time.Millisecond})
}

func (d *differential) rangeQuery(expr string, w querier.Window) request {
	return request{
		expr: expr, window: w, times: fmt.Sprintf("from %d to %d step %d", w.Start.UnixMilli(), w.End.UnixMilli(), w.Step.Milliseconds()),
		ask: func(e *querier.Engine, opts querier.QueryOptions) (*querier.Result, error) {
			return e.Range(d.context(e), expr, w, opts)
		},
	}
}

// context returns the context for queries to an engine.
func (d *differential) context(e *querier.Engine) context.Context {
	if d.user != nil && slices.Contains(d.columns, e) {
		return scope.WithUser(d.t.Context(), d.user)
	}
	return d.t.Context()
}

func (d *differential) compare() { d.compareWith(d.request(), false) }

// compareWith compares the results of a query. A result that may be cached has no statistics to compare.
func (d *differential) compareWith(q request, cached bool) {
	expr := q.expr
	ask := func(e *querier.Engine) (*querier.Result, error) { return q.ask(e, querier.QueryOptions{}) }
	want, wantErr := ask(d.plain)
	columns := d.columns[d.asked%len(d.columns)]
	d.asked++
	got, sliced, err := d.askInSlices(columns, q)
	if wantErr != nil && errorText(wantErr) != errorText(err) && d.isErrorOfFirstSteps(q, err) {
		return
	}
	where := fmt.Sprintf("seed %d: %s %s", d.seed, expr, q.times)
	for again := 0; errorText(wantErr) != errorText(err) && again < 50; again++ {
		if want != nil {
			want.Close()
		}
		want, wantErr = ask(d.again) // If the query depends on the order of a map, it may fail only sometimes.
	}
	if wantErr != nil || err != nil {
		require.Equal(d.t, errorText(wantErr), errorText(err), where)
		require.Equal(d.t, querier.KindOf(wantErr), querier.KindOf(err), where)
		return
	}
	defer want.Close()
	defer got.Close()
	difference := func(a, b parser.Value) string {
		if strings.HasPrefix(expr, "topk") || strings.HasPrefix(expr, "bottomk") {
			if x, y := order(a), order(b); !slices.Equal(x, y) {
				return fmt.Sprintf("in the order %s instead of %s", y, x)
			}
		}
		if periodic.MatchString(expr) {
			return differenceBy(a, b, closeAngles)
		}
		return difference(a, b)
	}
	diff := difference(want.Value, got.Value)
	for again := 0; diff != "" && again < 50; again++ {
		// Some results of promql depend on the order of a map, and ties and sums depend on the order of series. So may
		// an error, if the chosen series decide whether two have the same labels.
		other, err := ask(d.again)
		if err != nil || difference(want.Value, other.Value) != "" {
			diff = ""
		}
		if err == nil {
			other.Close()
		}
	}
	if diff != "" {
		require.Fail(d.t, diff, "%s\npromql:  %s\ncolumns: %s", where, want.Value, got.Value)
	}

	// Annotations and statistics are those of the series that a narrowed join still reads.
	if narrowing := d.plain.NarrowingLike(columns, expr); narrowing != d.plain {
		want, err = ask(narrowing)
		require.NoError(d.t, err, where)
		defer want.Close()
	}
	said, own := notes(want, expr), notes(got, expr)
	for again := 0; !slices.Equal(said, own) && again < 50; again++ { // The metric that an annotation names may depend on that order, too.
		if other, err := ask(d.again.NarrowingLike(columns, expr)); err == nil {
			said = notes(other, expr)
			other.Close()
		}
	}
	if cached && d.hasCache && !slices.Equal(said, own) {
		said = asCached(said)
	}
	require.Equal(d.t, said, own, where)
	if cached {
		return
	}
	if sliced { // Both slices read the samples at a border, and may both evaluate a step of a subquery.
		if !hasSubquery.MatchString(expr) {
			require.Equal(d.t, want.Stats.Samples.TotalSamples, got.Stats.Samples.TotalSamples, where)
		}
		return
	}
	require.Equal(d.t, want.Stats.Samples.TotalSamples, got.Stats.Samples.TotalSamples, where)
	require.Equal(d.t, want.Stats.Samples.SamplesRead, got.Stats.Samples.SamplesRead, where)
	if d.ownChunks {
		return
	}
	// promql reads to the end of the query, which may lie beyond the last step.
	require.LessOrEqual(d.t, got.Stats.Samples.TotalSeries, want.Stats.Samples.TotalSeries, where)
}

func notes(r *querier.Result, expr string) []string {
	warnings, infos := r.Warnings.AsStrings(expr, 0, 0)
	all := slices.Concat(warnings, infos)
	for i, note := range all {
		if text := deltas.Info().Error(); strings.HasPrefix(note, text) {
			all[i] = text // Prometheus has no such info, and only columns give it a position.
		}
	}
	slices.Sort(all)
	return all
}

var monotonicityFigures = regexp.MustCompile(`, from buckets .* samples from \S+ to \S+`)

// asCached returns annotations as the result cache keeps them: the info about monotonicity loses its figures.
func asCached(original []string) (cached []string) {
	for _, note := range original {
		cached = append(cached, monotonicityFigures.ReplaceAllString(note, ""))
	}
	return cached
}

// difference describes the difference between two values, apart from the order of vectors.
func difference(a, b parser.Value) string { return differenceBy(a, b, close) }

func differenceBy(a, b parser.Value, close func(a, b float64) bool) string {
	ma, mb := matrix(a), matrix(b)
	if len(ma) != len(mb) {
		return fmt.Sprintf("%d series, not %d", len(mb), len(ma))
	}
	for i := range ma {
		x, y := ma[i], mb[i]
		if !labels.Equal(x.Metric, y.Metric) || len(x.Floats) != len(y.Floats) || len(x.Histograms) != len(y.Histograms) {
			return fmt.Sprintf("series %s instead of %s", y, x)
		}
		for j := range x.Floats {
			p, q := x.Floats[j], y.Floats[j]
			if p.T != q.T || !close(p.F, q.F) {
				return fmt.Sprintf("%s: %v instead of %v at %d", x.Metric, q.F, p.F, p.T)
			}
		}
		for j := range x.Histograms {
			if p, q := x.Histograms[j], y.Histograms[j]; p.T != q.T || !closeHistograms(p.H, q.H) {
				return fmt.Sprintf("%s: histogram %s instead of %s at %d", x.Metric, q.H, p.H, p.T)
			}
		}
	}
	return ""
}

func close(a, b float64) bool {
	return a == b || math.IsNaN(a) && math.IsNaN(b) || math.Abs(a-b) <= 1e-12*max(math.Abs(a), math.Abs(b))
}

// periodic functions of large numbers depend on the last bits of these.
var periodic = regexp.MustCompile(`\b(sin|cos|tan)\(`)

// closeAngles compares results of periodic functions. The tangent is the steeper the larger it is.
func closeAngles(a, b float64) bool { return close(a, b) || math.Abs(a-b) <= 1e-9*(1+a*a) }

// order returns the series of a vector, in order.
func order(v parser.Value) []string {
	var list []string
	if v, ok := v.(promql.Vector); ok {
		for _, s := range v {
			list = append(list, s.Metric.String())
		}
	}
	return list
}

// closeHistograms compares two histograms, apart from rounding and from empty buckets.
func closeHistograms(a, b *histogram.FloatHistogram) bool {
	a, b = a.Copy().Compact(0), b.Copy().Compact(0)
	if a.Schema != b.Schema || a.ZeroThreshold != b.ZeroThreshold || a.CounterResetHint != b.CounterResetHint ||
		!slices.Equal(a.CustomValues, b.CustomValues) || !slices.Equal(a.PositiveSpans, b.PositiveSpans) || !slices.Equal(a.NegativeSpans, b.NegativeSpans) {
		return false
	}
	return close(a.Count, b.Count) && close(a.Sum, b.Sum) && close(a.ZeroCount, b.ZeroCount) &&
		slices.EqualFunc(a.PositiveBuckets, b.PositiveBuckets, close) && slices.EqualFunc(a.NegativeBuckets, b.NegativeBuckets, close)
}

func matrix(v parser.Value) promql.Matrix {
	var m promql.Matrix
	switch v := v.(type) {
	case promql.Matrix:
		m = v
	case promql.Vector:
		for _, s := range v {
			x := promql.Series{Metric: s.Metric}
			if s.H != nil {
				x.Histograms = []promql.HPoint{{T: s.T, H: s.H}}
			} else {
				x.Floats = []promql.FPoint{{T: s.T, F: s.F}}
			}
			m = append(m, x)
		}
	case promql.Scalar:
		m = promql.Matrix{{Floats: []promql.FPoint{{T: v.T, F: v.V}}}}
	}
	slices.SortStableFunc(m, func(a, b promql.Series) int { return labels.Compare(a.Metric, b.Metric) })
	return m
}
