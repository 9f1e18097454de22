package querier_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/leaf/wire"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// threeNodes returns a cluster with a hundred series up{i} of value 1, and this number of replicas.
func threeNodes(t *testing.T, replicas int, opts querier.Options) *queriertest.Cluster {
	c, _ := threeMems(t, replicas, opts)
	return c
}

func threeMems(t *testing.T, replicas int, opts querier.Options) (*queriertest.Cluster, []*queriertest.Mem) {
	mems, stores := make([]*queriertest.Mem, 3), make([]leaf.Store, 3)
	for i := range mems {
		mems[i] = &queriertest.Mem{}
		stores[i] = mems[i]
	}
	c := queriertest.NewCluster(t, stores, replicas, opts)
	for i := range 100 {
		ls := series.FromStrings("__name__", "up", "i", fmt.Sprint(i))
		for n, m := range mems {
			if c.Holds(n, ls) {
				require.NoError(t, m.Write(context.Background(), []queriertest.Sample{{Labels: ls, T: 5000, V: 1}}))
			}
		}
	}
	return c, mems
}

func count(ctx context.Context, t *testing.T, e *querier.Engine, expr string) (float64, error) {
	r, err := e.Instant(ctx, expr, time.Unix(10, 0), querier.QueryOptions{})
	if err != nil {
		return 0, err
	}
	defer r.Close()
	v := r.Value.(promql.Vector)
	require.Len(t, v, 1)
	return v[0].F, nil
}

func TestMissingShards(t *testing.T) {
	c := threeNodes(t, 1, querier.Options{})
	c.Kill(1)
	for _, i := range []int{0, 2} {
		e := c.Engines[i]
		_, err := count(context.Background(), t, e, "count(up)")
		require.ErrorContains(t, err, "missing shards 1,4,7,10,13 of 16")
		require.ErrorContains(t, err, "node b: connection refused")
		require.Equal(t, querier.Unavailable, querier.KindOf(err))

		ctx := coverage.Begin(context.Background(), coverage.PartialQuery)
		n, err := count(ctx, t, e, "count(up)")
		require.NoError(t, err)
		require.Positive(t, n)
		require.Less(t, n, 100.0)
		require.Len(t, coverage.Of(ctx).Annotations(), 1)
		require.ErrorContains(t, coverage.Of(ctx).Annotations()[0], "the answer is not complete: missing shards 1,4,7,10,13 of 16")

		q, err := e.Queryable().Querier(0, math.MaxInt64)
		require.NoError(t, err)
		_, _, err = q.LabelValues(context.Background(), "i", &promstorage.LabelHints{})
		require.Equal(t, querier.Unavailable, querier.KindOf(err))
		require.NoError(t, q.Close())
		_, err = e.Exemplars(context.Background(), 0, math.MaxInt64, nil)
		require.Equal(t, querier.Unavailable, querier.KindOf(err))
		_, err = e.Metadata(context.Background())
		require.NoError(t, err)
	}
	n, err := count(context.Background(), t, threeNodes(t, 2, querier.Options{}).Engines[0], "count(up)")
	require.NoError(t, err)
	require.Equal(t, 100.0, n)
}

// TestLimitsOfTheOtherNode checks that a limit of another node is returned with its kind, and that no other replica is
// queried.
func TestLimitsOfTheOtherNode(t *testing.T) {
	store := &queriertest.Mem{}
	for i := range 200 {
		require.NoError(t, store.Write(context.Background(), []queriertest.Sample{
			{Labels: series.FromStrings("__name__", "up", "i", fmt.Sprint(i)), T: 5000, V: 1},
		}))
	}
	regex := labels.MustNewMatcher(labels.MatchRegexp, "i", "(a|b.){1,9}c")
	long := series.Selector{Maxt: math.MaxInt64, Matchers: []*labels.Matcher{regex}}
	for name, tc := range map[string]struct {
		opts querier.Options
		sel  series.Selector
		kind querier.Kind
		text string
	}{
		"bytes of a request":  {querier.Options{MaxQueryBytes: 1000}, series.Selector{Maxt: math.MaxInt64}, querier.Execution, "barograph.query.max_query_bytes"},
		"bytes of the node":   {querier.Options{MaxBytes: 1000}, series.Selector{Maxt: math.MaxInt64}, querier.TooMany, "barograph.query.max_bytes"},
		"size of expressions": {querier.Options{MaxRegexSize: 3}, long, querier.BadData, "barograph.query.max_regex_size"},
		"length of them":      {querier.Options{MaxRegexLength: 3}, long, querier.BadData, "barograph.query.max_regex_length"},
	} {
		t.Run(name, func(t *testing.T) {
			e, err := querier.New(store, tc.opts)
			require.NoError(t, err)
			n := &queriertest.Network{Handlers: e.Server().Handlers(), Window: 1}
			for range 3 { // All memory is released.
				_, err = wire.NewRemote(n.Open).Select(context.Background(), tc.sel)
				var failure *leaf.Failure
				require.ErrorAs(t, err, &failure)
				require.Equal(t, tc.kind, querier.KindOf(err))
				require.Equal(t, tc.kind == querier.TooMany, failure.Elsewhere)
				require.ErrorContains(t, err, tc.text)
			}
			n.Wait()
			require.NoError(t, e.Close())
		})
	}
}

// ruleStore records whether its last selection was for a rule.
type ruleStore struct {
	queriertest.Mem
	engine *querier.Engine
	rule   bool
	cheap  bool
}

func (s *ruleStore) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	s.rule = s.engine.Running()[0].Rule
	s.cheap = leaf.IsForCheapRule(ctx)
	return s.Mem.Select(ctx, sel)
}

// The mark of a rule is sent only within a region.
func TestRulesAreMarkedOnOtherNodes(t *testing.T) {
	store := &ruleStore{}
	e, err := querier.New(store, querier.Options{})
	require.NoError(t, err)
	store.engine = e
	n := &queriertest.Network{Handlers: e.Server().Handlers(), Window: 1}
	for _, rule := range []bool{false, true} {
		for _, sameRegion := range []bool{false, true} {
			remote := wire.NewRemote(func(_ context.Context, method string) (wire.ClientConn, error) { return n.Open(t.Context(), method) })
			remote.OtherRegion = !sameRegion
			set, err := remote.Select(querier.AskedBy(t.Context(), querier.Asker{Rule: rule}), series.Selector{Maxt: math.MaxInt64})
			require.NoError(t, err)
			require.NoError(t, set.Close())
			n.Wait()
			require.Equal(t, rule && sameRegion, store.rule)
			require.False(t, store.cheap)

			set, err = remote.Select(leaf.ForCheapRule(t.Context()), series.Selector{Maxt: math.MaxInt64})
			require.NoError(t, err)
			require.NoError(t, set.Close())
			n.Wait()
			require.Equal(t, sameRegion, store.cheap)
		}
	}
	require.NoError(t, e.Close())
}

func TestFailureOfUnknownKind(t *testing.T) {
	require.Equal(t, querier.Internal, querier.KindOf(&leaf.Failure{Kind: 200}))
	require.Equal(t, querier.Internal, querier.KindOf(errors.New("broken")))
}

// Errors of nodes are temporary. Those of queries are not, unless a query was ended for lack of memory, on any node.
func TestPasses(t *testing.T) {
	for kind, want := range map[querier.Kind]bool{
		querier.Internal: true, querier.Timeout: true, querier.TooMany: true, querier.Unavailable: true,
		querier.BadData: false, querier.Execution: false, querier.Canceled: false,
	} {
		require.Equal(t, want, querier.Passes(&leaf.Failure{Kind: uint8(kind)}), kind)
	}
	require.True(t, querier.Passes(&leaf.Failure{Kind: uint8(querier.Execution), Text: "short of memory (err-barograph-query-max-memory)"}))
}

// heavyStore needs ten seconds to select the metric heavy.
type heavyStore struct{ queriertest.Mem }

func (s *heavyStore) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	if sel.Matchers[0].Value == "heavy" && !backoff.Sleep(ctx, 10*time.Second) {
		return nil, ctx.Err()
	}
	return s.Mem.Select(ctx, sel)
}

func TestPeersKeepASlotForSmallQueries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		stores := []leaf.Store{&queriertest.Mem{}, &queriertest.Mem{}, &queriertest.Mem{}, &heavyStore{}}
		c := queriertest.NewCluster(t, stores, 1, querier.Options{MaxConcurrency: 4})
		ask := func(node int, expr string) error {
			res, err := c.Engines[node].Instant(t.Context(), expr, time.Unix(0, 0), querier.QueryOptions{})
			if err == nil {
				res.Close()
			}
			return err
		}

		var heavy errgroup.Group
		for i := range 6 { // Two nodes send the last one more than it has slots.
			heavy.Go(func() error { return ask(i%2, "sum(heavy)") })
		}
		time.Sleep(time.Second)

		began := time.Now()
		require.NoError(t, ask(2, "sum(light)"))
		require.Zero(t, time.Since(began))
		require.NoError(t, heavy.Wait())
	})
}

// stuck is a store whose selections run until they are cancelled.
type stuck struct{ *queriertest.Mem }

func (stuck) Select(ctx context.Context, _ series.Selector) (chunk.SeriesSet, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// A node also lists its work for another node's query. Ending this work ends the query.
func TestRunningForOthers(t *testing.T) {
	for _, opts := range []querier.QueryOptions{{}, {NoPushDown: true}} {
		t.Run(fmt.Sprint("fetched: ", opts.NoPushDown), func(t *testing.T) {
			c := queriertest.NewCluster(t, []leaf.Store{&queriertest.Mem{}, stuck{&queriertest.Mem{}}, &queriertest.Mem{}}, 1, querier.Options{})
			ended := make(chan error, 1)
			go func() {
				_, err := c.Engines[0].Instant(context.Background(), "count(up)", time.Unix(10, 0), opts)
				ended <- err
			}()
			var theirs []querier.Running
			require.Eventually(t, func() bool {
				theirs = c.Engines[1].Running()
				return len(theirs) == 1 && theirs[0].Query != ""
			}, time.Minute, time.Millisecond)
			require.Equal(t, `{__name__="up"}`, theirs[0].Query)
			require.Len(t, c.Engines[0].Running(), 1)
			require.True(t, c.Engines[1].End(theirs[0].ID))
			err := <-ended
			require.ErrorContains(t, err, "err-barograph-query-ended")
			require.Equal(t, querier.Canceled, querier.KindOf(err))
			c.Wait()
			for _, e := range c.Engines {
				require.Empty(t, e.Running())
			}
		})
	}
}
