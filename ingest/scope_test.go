package ingest_test

import (
	"context"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// as returns the context of a user with the forced label team, unless that is empty, and with matchers.
func as(t *testing.T, team string, ms ...*labels.Matcher) context.Context {
	forced := labels.EmptyLabels()
	if team != "" {
		forced = labels.FromStrings("team", team)
	}
	return scope.WithUser(t.Context(), &scope.User{Name: team, Scope: scope.New(forced, ms)})
}

func timesOf(s *fakeStore, ls ...string) (times []int64) {
	for t := range s.samples[string(series.FromStrings(ls...))] {
		times = append(times, t)
	}
	slices.Sort(times)
	return times
}

// One batch is appended by three writers in turn, with and without references, and with a warm cache.
func TestEqualBytesOfScopesAreDifferentSeries(t *testing.T) {
	for _, refs := range [][]series.Ref{nil, {0}} {
		_, store, w := electing(t)
		b := batch(0, pairs("__name__", "up"))
		b.Refs = refs
		for i, team := range []string{"a", "a", "b", "", "a", "b", ""} {
			b.Times[0] = int64(i)
			res, err := w.Append(as(t, team), b)
			require.NoError(t, err)
			require.Equal(t, ingest.Result{Written: ingest.Counts{Samples: 1}}, res)
		}
		require.Equal(t, []int64{0, 1, 4}, timesOf(store, "__name__", "up", "team", "a"))
		require.Equal(t, []int64{2, 5}, timesOf(store, "__name__", "up", "team", "b"))
		require.Equal(t, []int64{3, 6}, timesOf(store, "__name__", "up"))
	}
}

func TestSeriesOutsideTheScopeCostsOnlyItself(t *testing.T) {
	_, store, w := electing(t)
	sets := [][]series.Pair{
		pairs("__name__", "up", "ns", "shop-1", "team", "b"),
		pairs("__name__", "up", "ns", "bank", "team", "a"),
		pairs("__name__", "up", "ns", "shop-1"),
		pairs("__name__", "up", "ns", "shop-2", "team", "a", "team", "b"),
		pairs("__name__", "up", "ns", "shop-2", "team", "", "team", "b"),
	}
	_, err := w.Append(t.Context(), batch(1, sets...)) // It caches the series that the scoped user must not write.
	require.NoError(t, err)
	for range 2 {
		b := batch(2, sets...)
		b.Metadata = []frame.Metadata{{Metric: "up", Type: "gauge"}}
		res, err := w.Append(as(t, "a", labels.MustNewMatcher(labels.MatchRegexp, "ns", "shop-.*")), b)
		require.NoError(t, err)
		require.Equal(t, ingest.Counts{Samples: 1}, res.Written)
		require.Equal(t, 400, res.Rejections.Status())
		require.Len(t, res.Rejections, 2)
		require.Equal(t, ingest.Rejection{
			Reason: ingest.OutOfScope, Counts: ingest.Counts{Samples: 2},
			First: `the user may only write series with team="a": series {__name__="up", ns="shop-1", team="b"}`,
		}, res.Rejections[0])
		require.Equal(t, ingest.DuplicateLabel, res.Rejections[1].Reason)
	}
	require.Equal(t, []int64{1}, timesOf(store, "__name__", "up", "ns", "shop-1", "team", "b"))
	require.Equal(t, []int64{1}, timesOf(store, "__name__", "up", "ns", "bank", "team", "a"))
	require.Equal(t, []int64{2}, timesOf(store, "__name__", "up", "ns", "shop-1", "team", "a"))
	require.Empty(t, store.metadata)
}

func TestRemovedReplicaLabelDoesNotEscapeTheScope(t *testing.T) {
	for _, s := range []*scope.Scope{
		scope.New(labels.FromStrings("from", "x"), nil),
		scope.New(labels.EmptyLabels(), []*labels.Matcher{labels.MustNewMatcher(labels.MatchRegexp, "from", "x|y")}),
	} {
		e, store, w := electing(t)
		e.after["x"] = 0
		res, err := w.Append(scope.WithUser(t.Context(), &scope.User{Scope: s}), batch(1, pairs("__name__", "up", "from", "x")))
		require.NoError(t, err)
		require.Equal(t, ingest.OutOfScope, res.Rejections[0].Reason)
		require.Empty(t, store.samples)
		require.Zero(t, e.asked)
	}
}

func TestRemovedSeriesIsCreatedAgainInItsScope(t *testing.T) {
	_, store, w := electing(t)
	for i := range int64(2) {
		store.forget(string(series.FromStrings("__name__", "up", "team", "a")))
		_, err := w.Append(as(t, "a"), batch(i, pairs("__name__", "up")))
		require.NoError(t, err)
	}
	require.Len(t, store.samples, 1)
	require.Equal(t, []int64{0, 1}, timesOf(store, "__name__", "up", "team", "a"))
}

// forwardAll takes all series, and records their labels.
type forwardAll struct{ got []series.Labels }

func (*forwardAll) Route() func(series.Fingerprint) bool {
	return func(series.Fingerprint) bool { return true }
}

func (f *forwardAll) Forward(_ context.Context, r *ingest.Remote) (ingest.Result, error) {
	for _, run := range r.Runs {
		if run.Fingerprint == run.Labels.Fingerprint() {
			f.got = append(f.got, slices.Clone(run.Labels))
		}
	}
	return ingest.Result{Written: ingest.Counts{Samples: len(r.Runs), Metadata: len(r.Metadata)}}, nil
}

func TestScopeIsEnforcedBeforeForwarding(t *testing.T) {
	f := &forwardAll{}
	w, err := ingest.NewWriter(newFakeStore(), ingest.Options{Forwarder: f})
	require.NoError(t, err)
	b := batch(1, pairs("__name__", "up"), pairs("__name__", "up", "team", "b"))
	b.Metadata = []frame.Metadata{{Metric: "up", Type: "gauge"}}
	res, err := w.Append(as(t, "a"), b)
	require.NoError(t, err)
	require.Equal(t, ingest.Counts{Samples: 1}, res.Written)
	require.Equal(t, ingest.OutOfScope, res.Rejections[0].Reason)
	require.Equal(t, []series.Labels{series.FromStrings("__name__", "up", "team", "a")}, f.got)
}
