package queriertest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/series"
)

// Write writes samples to a store.
type Write func(ctx context.Context, samples []Sample) error

// NewStorage returns a promstorage.Storage that writes with write, and reads store through an Engine. When write
// returns, the samples must be readable from the store.
func NewStorage(tb testing.TB, store leaf.Store, write Write) promstorage.Storage {
	tb.Helper()
	e, err := querier.New(store, querier.Options{})
	if err != nil {
		tb.Fatal(err)
	}
	return &storage{Queryable: e.Queryable(), engine: e, write: write}
}

// NewClusterStorage is like NewStorage for a cluster. Before each query of Columnar, next chooses the engine.
func NewClusterStorage(c *Cluster, next func() *querier.Engine, write Write) promstorage.Storage {
	return &storage{Queryable: c.Engines[0].Queryable(), engine: c.Engines[0], next: next, write: write}
}

// Columnar returns the engine for storages of NewStorage. Tests wrap the storage's queryable, and the engine could then
// not evaluate over columns. Columnar unwraps it.
func Columnar(e *querier.Engine) promql.QueryEngine { return columnar{e} }

type columnar struct{ engine *querier.Engine }

func (c columnar) NewInstantQuery(ctx context.Context, q promstorage.Queryable, opts promql.QueryOpts,
	expr string, t time.Time,
) (promql.Query, error) {
	return c.engine.NewInstantQuery(ctx, unwrap(q), opts, expr, t)
}

func (c columnar) NewRangeQuery(ctx context.Context, q promstorage.Queryable, opts promql.QueryOpts,
	expr string, start, end time.Time, step time.Duration,
) (promql.Query, error) {
	return c.engine.NewRangeQuery(ctx, unwrap(q), opts, expr, start, end, step)
}

func unwrap(q promstorage.Queryable) promstorage.Queryable {
	s, ok := q.(*storage)
	switch {
	case !ok:
		return q
	case s.next != nil:
		return s.next().Queryable()
	}
	return s.Queryable
}

type storage struct {
	promstorage.Queryable
	engine *querier.Engine
	next   func() *querier.Engine // nil: always the same engine
	write  Write
}

// ChunkQuerier is not supported, since the tests of PromQL read only samples.
func (*storage) ChunkQuerier(int64, int64) (promstorage.ChunkQuerier, error) {
	return nil, errors.ErrUnsupported
}

// AppenderV2 collects samples and writes them on Commit.
func (s *storage) AppenderV2(ctx context.Context) promstorage.AppenderV2 {
	return &appender{ctx: ctx, write: s.write}
}

// Appender panics, since test scripts use AppenderV2.
func (s *storage) Appender(context.Context) promstorage.Appender {
	panic("queriertest: use AppenderV2")
}

// StartTime returns 0.
func (s *storage) StartTime() (int64, error) { return 0, nil }

// Close closes the engine. The caller closes the store.
func (s *storage) Close() error { return s.engine.Close() }

type appender struct {
	ctx     context.Context
	write   Write
	samples []Sample
}

func (a *appender) Append(_ promstorage.SeriesRef, ls labels.Labels, st, t int64, v float64,
	h *histogram.Histogram, fh *histogram.FloatHistogram, _ promstorage.AppendV2Options,
) (promstorage.SeriesRef, error) {
	s := Sample{Labels: series.FromLabels(nil, ls), T: t, ST: st, V: v}
	switch {
	case h != nil:
		s.H = h.Copy()
	case fh != nil:
		s.FH = fh.Copy()
	}
	a.samples = append(a.samples, s)
	return 0, nil
}

func (a *appender) Commit() error { return a.write(a.ctx, a.samples) }

func (a *appender) Rollback() error {
	a.samples = nil
	return nil
}
