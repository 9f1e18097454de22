package querier_test

import (
	"context"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/leaf/wire"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// carelessStore has selections that end with their context, and report no error.
type carelessStore struct{ leaf.Store }

func (carelessStore) Select(ctx context.Context, _ series.Selector) (chunk.SeriesSet, error) {
	return carelessSet{SeriesSet: chunk.SetOf(nil), ended: ctx.Done()}, nil
}

type carelessSet struct {
	chunk.SeriesSet
	ended <-chan struct{}
}

func (s carelessSet) Next() bool {
	<-s.ended
	return false
}

func TestQueryFailsEvenIfNothingReportsItsInterruption(t *testing.T) {
	for name, expr := range map[string]string{"over columns": "sum(m)", "by Prometheus' engine": "m[5m]"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				e := openChurnEngine(t, carelessStore{}, querier.Options{})
				_, err := e.Instant(t.Context(), expr, time.Now(), querier.QueryOptions{})
				require.Error(t, err)
				require.Equal(t, querier.Timeout, querier.KindOf(err), err)
			})
		})
	}
}

// carelessNode computes until its context ends, and reports no error.
type carelessNode struct{ leaf.Node }

func (n carelessNode) Partial(ctx context.Context, sel series.Selector, req leaf.Request) (*leaf.Partial, error) {
	<-ctx.Done()
	return n.Node.Partial(context.WithoutCancel(ctx), sel, req)
}

func TestPeerFailsEvenIfNothingReportsItsTimeout(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		peer := openChurnEngine(t, &fixedStore{}, querier.Options{})
		network := &queriertest.Network{Handlers: peer.Serve(carelessNode{peer.Whole()}).Handlers()}
		defer network.Wait()

		expr, err := peer.ParseExpr(t.Context(), "sum(m)")
		require.NoError(t, err)
		req := leaf.Request{Params: eval.Params{Grid: eval.Grid{Step: 1, Steps: 1}, Lookback: time.Minute.Milliseconds()}}
		require.NoError(t, eval.Rewrite(&expr, eval.Mode{}, func(x *eval.Expr, at parser.Expr, _ eval.Nesting) (parser.Expr, error) {
			req.Expr = x
			req.Encoded, _ = x.Request(req.Params)
			return at, nil
		}))

		_, err = wire.NewRemote(network.Open).Partial(t.Context(), series.Selector{Matchers: req.Expr.Matchers()}, req)
		require.Error(t, err)
		require.Equal(t, querier.Timeout, querier.KindOf(err), err)
	})
}
