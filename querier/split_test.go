package querier_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestSplitDifferential evaluates aggregations over series that are split between nodes. The merged parts must equal
// the result over all series.
func TestSplitDifferential(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	s := &splitDifferential{}
	checkBounds := func() {
		require.Greater(t, s.simple.equal, 3*s.simple.refused)
		require.Greater(t, s.composed.equal, s.composed.refused)
	}
	for seed := range dataSets(t, *differentialTime/2, checkBounds) {
		s.differential = newDifferential(t, seed, false)
		for range 100 {
			s.split()
		}
	}
	t.Logf("%+v over one selector each, %+v over more", s.simple, s.composed)
}

type splitDifferential struct {
	*differential
	simple   parted // aggregations over one selector, without count_values
	composed parted // all others: operations between series, subqueries, count_values
}

// parted has the number of expressions whose parts gave the same result, and of those left to the engine because of
// their order.
type parted struct{ equal, refused int }

func (s *splitDifferential) counts(x *eval.Expr) *parted {
	aggregation, ok := x.Root().(*parser.AggregateExpr)
	if ok && x.Scans() && aggregation.Op != parser.COUNT_VALUES {
		return &s.simple
	}
	return &s.composed
}

func (s *splitDifferential) split() {
	text := s.pick(s.function(), s.selector())
	if s.rng.IntN(8) == 0 {
		text = s.local()
	}
	text = s.aggregation(text)
	if s.rng.IntN(8) == 0 { // This skips buckets.
		text = "histogram_count(" + text + ")"
	}
	p := parser.NewParser(parser.Options{EnableExperimentalFunctions: true})
	root, err := p.ParseExpr(text)
	require.NoError(s.t, err)
	start, step := s.rng.Int64N(4_000_000), 1+s.rng.Int64N(200_000)
	g := eval.Grid{Start: start, Step: step, Steps: 1 + s.rng.IntN(20)}
	end := time.UnixMilli(start + int64(g.Steps-1)*step)
	root, err = promql.PreprocessExpr(root, time.UnixMilli(start), end, time.Duration(step)*time.Millisecond)
	require.NoError(s.t, err)
	where := fmt.Sprintf("seed %d: %s from %d to %d step %d", s.seed, text, start, end.UnixMilli(), step)
	err = eval.Rewrite(&root, eval.Mode{}, func(x *eval.Expr, _ parser.Expr, nesting eval.Nesting) (parser.Expr, error) {
		if own := nesting.Params(eval.Params{Grid: g}).Grid; own.Steps > 0 && x.Divisible() {
			s.compareParts(x, own, where)
		}
		return nil, nil
	})
	require.NoError(s.t, err)
}

func (s *splitDifferential) compareParts(x *eval.Expr, g eval.Grid, where string) {
	nodes, salt := 1+s.rng.Uint64N(4), s.rng.Uint64()
	params := eval.Params{
		Grid: g, Lookback: 300_000, Workers: 2, MaxSamples: 1e9,
		Hold: func(chunk.Series) error { return nil }, Take: func(int64) error { return nil },
	}
	ctx := context.Background()
	want, err := s.evaluate(x, params)
	if errors.Is(err, eval.ErrFallback) {
		return
	}
	require.NoError(s.t, err, where)
	count := s.counts(x)
	request, ok := x.Append(nil)
	require.True(s.t, ok, where)
	var sets [][]*labels.Matcher
	for _, sel := range x.Selections(params) {
		sets = append(sets, sel.Matchers)
	}
	there, err := eval.Decode(request, sets)
	require.NoError(s.t, err, where)
	var inMemory, sent []*eval.Part
	for node := range nodes {
		own := func(sel eval.Selection) (chunk.SeriesSet, error) {
			return queriertest.NewSeriesSet(slices.DeleteFunc(s.selected(sel), func(one chunk.Series) bool {
				return (uint64(one.Labels.Fingerprint())^salt)%nodes != node
			})...), nil
		}
		for parts, x := range map[*[]*eval.Part]*eval.Expr{&inMemory: x, &sent: there} {
			part, err := x.Part(ctx, own, params)
			if errors.Is(err, eval.ErrFallback) { // Such as an overflow, which the other series would have prevented.
				count.refused++
				return
			}
			require.NoError(s.t, err, where)
			*parts = append(*parts, part)
		}
		last := sent[len(sent)-1]
		last.Set, err = partial.Decode(last.Set.Append(nil), params.Take)
		require.NoError(s.t, err, where)
	}
	merged, err := x.Finish(s.t.Context(), params, inMemory...)
	got, gotErr := x.Finish(s.t.Context(), params, sent...)
	require.Equal(s.t, err, gotErr, where)
	if errors.Is(err, eval.ErrFallback) {
		count.refused++
		return
	}
	require.NoError(s.t, err)
	count.equal++
	requireSameBits(s.t, merged, got)
	require.Empty(s.t, difference(resultMatrix(want), resultMatrix(got)), where)
	require.Equal(s.t, texts(want.Annotations), texts(got.Annotations), where)
	require.Equal(s.t, []int64{int64(want.Read), want.Samples, want.NewSamples}, []int64{int64(got.Read), got.Samples, got.NewSamples}, where)
}

// evaluate evaluates an expression over all series, like an engine.
func (s *splitDifferential) evaluate(x *eval.Expr, p eval.Params) (*eval.Result, error) {
	ctx := context.Background()
	exprs, at := x.Operands(p)
	if exprs == nil {
		return x.Run(ctx, queriertest.NewSeriesSet(s.selected(x.Selections(p)[0])...), p)
	}
	var inner []*eval.Result
	for _, e := range exprs {
		r := &eval.Result{Grid: at.Grid}
		if at.Grid.Steps > 0 {
			var err error
			if r, err = s.evaluate(e, at); err != nil {
				return nil, err
			}
		}
		inner = append(inner, r)
	}
	return x.Over(ctx, inner, p)
}

func (s *splitDifferential) selected(sel eval.Selection) []chunk.Series {
	set, err := s.store.Select(context.Background(), series.Selector{Matchers: sel.Matchers, Mint: sel.Mint, Maxt: sel.Maxt})
	require.NoError(s.t, err)
	var all []chunk.Series
	for set.Next() {
		all = append(all, set.At())
	}
	require.NoError(s.t, set.Close())
	return all
}

func requireSameBits(t *testing.T, a, b *eval.Result) {
	t.Helper()
	require.Len(t, b.Series, len(a.Series))
	for i := range a.Series {
		x, y := a.Series[i], b.Series[i]
		require.Equal(t, string(x.Labels), string(y.Labels))
		require.Equal(t, x.Points, y.Points)
		require.True(t, slices.EqualFunc(x.Floats, y.Floats, func(a, b float64) bool { return math.Float64bits(a) == math.Float64bits(b) }))
		for j, h := range x.Histograms {
			require.True(t, h == nil && y.Histograms[j] == nil || h.Equals(y.Histograms[j]))
		}
	}
}

func resultMatrix(r *eval.Result) promql.Matrix {
	var m promql.Matrix
	b := labels.NewScratchBuilder(8)
	for _, s := range r.Series {
		out := promql.Series{Metric: s.Labels.Labels(&b)}
		for i, v := range s.Floats {
			t := r.Grid.Start + int64(i)*r.Grid.Step
			if !partial.IsAbsent(v) {
				out.Floats = append(out.Floats, promql.FPoint{T: t, F: v})
			}
			if s.Histograms != nil && s.Histograms[i] != nil {
				out.Histograms = append(out.Histograms, promql.HPoint{T: t, H: s.Histograms[i]})
			}
		}
		m = append(m, out)
	}
	return m
}

func texts(a annotations.Annotations) []string {
	warnings, infos := a.AsStrings("", 0, 0)
	all := slices.Concat(warnings, infos)
	slices.Sort(all)
	return all
}
