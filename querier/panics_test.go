package querier_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const injectedPanic = "an injected bug"

// TestPanicFailsOnlyItsQuery lets queries of all shapes panic at their first point, at their last, and in between, on whichever node
// and goroutine that is. The last check of an aggregation is in the merging of partial results.
func TestPanicFailsOnlyItsQuery(t *testing.T) {
	testenv.Slow(t)
	withInterrupter(t, func(in *interrupter) {
		var log strings.Builder
		logger := slog.New(slog.NewTextHandler(&log, nil))
		for _, e := range in.engines() {
			e.LogPanicsTo(logger)
		}

		failed, attempts := 0, 0
		for _, expr := range []string{
			"sum(rate(many[10h]))",
			"quantile(0.5, gauge) / sum(other)",
			"sum(rate(native[10h]))",
			"sort(quantile_over_time(scalar(vector(time())) / 1e12, gauge[1h]))", // for Prometheus' engine
		} {
			for _, shape := range queryShapes {
				q := in.newShapedQuery(expr, shape)
				q.resetCache()
				points := q.requireFullAnswer("undisturbed")
				for kind := range pointKinds {
					last := points.passed[kind].Load()
					for _, number := range []int64{1, 1 + in.rng.Int64N(max(last, 1)), last} {
						log.Reset()
						attempts++
						if q.panicAt(&tripwire{kind: kind, number: number}, &log) {
							failed++
						}
					}
				}
				q.requireFullAnswer("after the panics")
				q.want.Close()
			}
		}
		require.Greater(in.t, failed, attempts/2)
	})
}

// panicAt runs the query with a panic at one point, and checks what it leaves behind. It reports whether the query has failed: a
// batch or a slice that has panicked beside others is evaluated again alone.
func (q *shapedQuery) panicAt(wire *tripwire, log *strings.Builder) (failed bool) {
	q.resetCache()
	synctest.Wait()
	heldBefore, runningBefore := q.asker.HeldBytes(), len(q.asker.Running())
	about := fmt.Sprintf("%s as %s, at point %d of kind %d", q.expr, q.shape.name, wire.number, wire.kind)

	// A partial response would hide the bug behind missing shards or regions.
	wire.trip = func() { panic(injectedPanic) }
	q.store.wire.Store(wire)
	got, err := q.run(q.t.Context(), querier.QueryOptions{Policy: coverage.PartialQuery})
	synctest.Wait()
	q.store.wire.Store(nil)

	if err == nil {
		require.Empty(q.t, q.lacks(got), about)
		got.Close()
	} else {
		require.ErrorIs(q.t, err, panics.Err, about)
		require.Equal(q.t, querier.Internal, querier.KindOf(err), about)
		require.False(q.t, querier.Passes(err), about)
		require.NotRegexp(q.t, "missing|goroutine|"+injectedPanic, err.Error(), about)
	}

	if wire.tripped.Load() {
		require.Equal(q.t, 1, strings.Count(log.String(), "stack="), about)
		require.Contains(q.t, log.String(), injectedPanic, about)
	}
	require.Equal(q.t, heldBefore, q.asker.HeldBytes(), about)
	require.Len(q.t, q.asker.Running(), runningBefore, about)
	for _, peer := range q.peers {
		require.Zero(q.t, peer.HeldBytes(), about)
		require.Empty(q.t, peer.Running(), about)
	}
	for _, e := range q.engines() {
		require.Zero(q.t, e.BusySlots(), about)
	}
	require.Zero(q.t, q.store.openSets.Load(), about)
	return err != nil
}

func TestPanicBetweenSlicesReleasesTheResultSoFar(t *testing.T) {
	e := openChurnEngine(t, newChurnStore(t), querier.Options{MaxQueryBytes: churnLimit})
	e.OnSlice(func() {
		if e.SliceCount("computed") > 0 {
			panic(injectedPanic)
		}
	})

	_, err := e.Range(t.Context(), churnJoin, churnWindow, querier.QueryOptions{})
	require.ErrorIs(t, err, panics.Err)
	require.Zero(t, e.HeldBytes())
	require.Zero(t, e.BusySlots())
}

func TestRuntimeErrorInPrometheusEngine(t *testing.T) {
	var log strings.Builder
	e := openChurnEngine(t, &fixedStore{}, querier.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	var none []chunkenc.Iterator
	source := oneSeries(func() chunkenc.Iterator { return none[0] })

	q, err := e.NewInstantQuery(t.Context(), source, nil, "up", time.Unix(0, 0))
	require.NoError(t, err)
	defer q.Close()
	err = q.Exec(t.Context()).Err

	require.EqualError(t, err, panics.Err.Error())
	require.Equal(t, querier.Internal, querier.KindOf(err))
	require.Contains(t, log.String(), "index out of range")
	require.Equal(t, 1, strings.Count(log.String(), "[running]"), "stacks in the log")
}

func TestScopedUserLearnsOfAPanicButNotOfItsNode(t *testing.T) {
	ctx := scope.WithUser(t.Context(), &scope.User{Name: "shop", Scope: scope.New(labels.FromStrings("team", "shop"), nil)})
	err := querier.Conceal(ctx, errors.Join(errors.New("node b"), panics.Err))
	require.EqualError(t, err, panics.Err.Error())
	require.False(t, querier.Passes(err))
}

// oneSeries returns a Queryable that answers each selection with the same series.
func oneSeries(iterator func() chunkenc.Iterator) promstorage.Queryable {
	s := &promstorage.SeriesEntry{
		Lset:             labels.FromStrings("__name__", "up"),
		SampleIteratorFn: func(chunkenc.Iterator) chunkenc.Iterator { return iterator() },
	}
	return &promstorage.MockQueryable{MockQuerier: &promstorage.MockQuerier{
		SelectMockFunction: func(bool, *promstorage.SelectHints, ...*labels.Matcher) promstorage.SeriesSet {
			return &singleSet{SeriesSet: promstorage.EmptySeriesSet(), series: s}
		},
	}}
}

type singleSet struct {
	promstorage.SeriesSet
	series promstorage.Series
	calls  int
}

func (s *singleSet) Next() bool {
	s.calls++
	return s.calls == 1
}

func (s *singleSet) At() promstorage.Series { return s.series }
