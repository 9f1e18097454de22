package querier

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestFallbackReusesOperands(t *testing.T) {
	for name, tc := range map[string]struct {
		expr       string
		histograms bool
		selectors  int
		err        string
	}{
		"native histograms": {expr: "sum(rate(up[1m]) + on (i) group_left () sum by (i) (up)) or sum(up)", histograms: true, selectors: 3},
		"no le label":       {expr: "max(histogram_quantile(0.9, rate(up[1m]))) or count(up)", selectors: 2},
		"duplicate keys":    {expr: "sum(rate(up[1m]) * on () group_left () up)", selectors: 2, err: "found duplicate series for the match group {}"},
	} {
		t.Run(name, func(t *testing.T) {
			selections := 0
			store := &fakeStore{series: 3, samples: 50, histograms: tc.histograms, onSelect: func(context.Context, series.Selector) error {
				selections++
				return nil
			}}
			e := newTestEngine(t, store, Options{})

			r, err := e.Instant(t.Context(), tc.expr, unix(300), QueryOptions{})
			if tc.err != "" {
				require.ErrorContains(t, err, tc.err)
			} else {
				require.NoError(t, err)
				require.Len(t, vectorOf(t, r), 1)
				r.Close()
			}
			require.Positive(t, testutil.ToFloat64(e.metrics.columnar.WithLabelValues("left")))
			require.Equal(t, tc.selectors, selections)
		})
	}
}

// overRemote returns an engine for which all series are on another node.
func overRemote(t *testing.T, store *fakeStore, opts Options) *Engine {
	self, other := placement.NodeID{1}, placement.NodeID{2}
	p := &placement.Placement{
		Epoch: 1, Factor: 1, Shards: [][]placement.Replica{{{Node: other}}},
		Nodes: []placement.Node{{ID: self, Name: "self", Weight: 1}, {ID: other, Name: "other", Weight: 1}},
	}
	view := plan.NewView(plan.Cluster{Placement: p, Self: self, Alive: func(placement.NodeID) bool { return true }})
	return newTestEngine(t, store, opts).Over(Cluster{
		Self: self, View: func() plan.View { return view }, Reach: func(plan.Node) (leaf.Node, error) { return leaf.New(store), nil },
	})
}

func TestConcurrentOperandsAreLimited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		running, peak := 0, 0
		count := func(n int) {
			mu.Lock()
			defer mu.Unlock()
			running += n
			peak = max(peak, running)
		}
		store := &fakeStore{series: 3, samples: 50, onSelect: func(context.Context, series.Selector) error {
			count(1)
			defer count(-1)
			time.Sleep(time.Second)
			return nil
		}}

		r, err := overRemote(t, store, Options{MaxConcurrency: 6}).Instant(t.Context(), "count(up)"+strings.Repeat(" + count(up)", 19), unix(300), QueryOptions{})
		require.NoError(t, err)
		defer r.Close()
		require.Equal(t, 20*3.0, vectorOf(t, r)[0].F)
		require.Equal(t, 6, peak)
	})
}

func TestFirstOperandGivesTheError(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		delays := map[string]time.Duration{"slow": time.Second, "hanging": time.Hour}
		store := &fakeStore{onSelect: func(ctx context.Context, sel series.Selector) error {
			metric := sel.Matchers[0].Value
			select {
			case <-time.After(delays[metric]):
				return &Error{Kind: Execution, Err: errors.New(metric + " has failed")}
			case <-ctx.Done():
				return ctx.Err()
			}
		}}

		begin := time.Now()
		_, err := overRemote(t, store, Options{MaxConcurrency: 3}).Instant(t.Context(), "sum(slow) + sum(quick) + sum(hanging)", unix(300), QueryOptions{})
		require.ErrorContains(t, err, "slow has failed")
		require.Equal(t, time.Second, time.Since(begin))
	})
}

func TestOperandsThatOnlyFitInTurn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const limit = 10 << 20
		store := &fakeStore{series: 3, samples: 50, onSelect: func(_ context.Context, sel series.Selector) error {
			defer time.Sleep(time.Second)
			return sel.Take(limit * 2 / 3)
		}}

		e := overRemote(t, store, Options{MaxQueryBytes: limit, MaxSeries: 6})
		r, err := e.Instant(t.Context(), "count(up) + count(up)", unix(300), QueryOptions{})
		require.NoError(t, err)
		defer r.Close()
		require.Equal(t, 6.0, vectorOf(t, r)[0].F)
	})
}

func TestOperandsThatOverflowAnotherNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var busy sync.Mutex
		store := &fakeStore{series: 3, samples: 50, onSelect: func(context.Context, series.Selector) error {
			if !busy.TryLock() {
				return &leaf.Failure{Kind: uint8(TooMany), Elsewhere: true, Text: "the queue is full"}
			}
			defer busy.Unlock()
			time.Sleep(time.Second)
			return nil
		}}

		e := overRemote(t, store, Options{MaxConcurrency: 3})
		r, err := e.Instant(t.Context(), "count(up) + count(up) + count(up)", unix(300), QueryOptions{})
		require.NoError(t, err)
		defer r.Close()
		require.Equal(t, 9.0, vectorOf(t, r)[0].F)
	})
}

func TestDefaultSampleLimitSkipsConsumedValues(t *testing.T) {
	var byDefault Options
	byDefault.EnsureDefaults()
	byDefault.MaxSamples = 1000 // in place of 50 million
	store, w := &fakeStore{series: 100, samples: 50}, Window{unix(300), unix(399), time.Second}

	for _, e := range []*Engine{newTestEngine(t, store, byDefault), overRemote(t, store, byDefault)} {
		r, err := e.Range(t.Context(), "sum(rate(up[1m]))", w, QueryOptions{})
		require.NoError(t, err)
		r.Close()

		for _, holdsAll := range []string{"rate(up[1m])", "sum by (i) (up)", "quantile(0.5, up)"} {
			_, err = e.Range(t.Context(), holdsAll, w, QueryOptions{})
			requireLimit(t, err, Execution, limitSamples)
		}
	}

	_, err := newTestEngine(t, store, Options{MaxSamples: 1000}).Range(t.Context(), "sum(rate(up[1m]))", w, QueryOptions{})
	requireLimit(t, err, Execution, limitSamples)
}

func TestGrowingLabelsAreLimited(t *testing.T) {
	e := newTestEngine(t, &fakeStore{series: 3, samples: 50}, Options{MaxQueryBytes: 4 << 20})
	for _, doubling := range []string{`label_replace(%s, "i", "$1$1", "i", "(.*)")`, `label_join(%s, "i", "", "i", "i")`} {
		expr := "up"
		for range 60 {
			expr = fmt.Sprintf(doubling, expr)
		}
		_, err := e.Instant(t.Context(), "count("+expr+")", unix(300), QueryOptions{})
		requireLimit(t, err, Execution, limitQueryBytes)
	}
}
