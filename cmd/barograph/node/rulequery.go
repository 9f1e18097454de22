package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/deltas"
	"github.com/barograph-db/barograph/querier/regions"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/frame"
	userscope "github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// instantEngine evaluates instant queries, over this cluster or over all regions.
type instantEngine interface {
	Instant(ctx context.Context, expr string, t time.Time, opts querier.QueryOptions) (*querier.Result, error)
}

// ruleQuery evaluates the expression of a rule.
func ruleQuery(ctx context.Context, engine instantEngine, expr string, at int64) (promql.Vector, error) {
	ctx = querier.AskedBy(ctx, querier.Asker{Rule: true})
	res, err := engine.Instant(ctx, expr, time.UnixMilli(at).UTC(), querier.QueryOptions{Policy: coverage.Rule})
	if err != nil {
		if querier.Passes(err) {
			err = &ruler.TemporaryError{Err: err}
		}
		return nil, err
	}
	defer res.Close()
	if deltas.HasInfo(res.Warnings) {
		ruler.NoteDeltas(ctx)
	}
	switch v := res.Value.(type) {
	case promql.Vector:
		own := slices.Clone(v) // The result is only valid until it is closed.
		for i := range own {
			if own[i].H != nil {
				own[i].H = own[i].H.Copy()
			}
		}
		return own, nil
	case promql.Scalar:
		return promql.Vector{{T: v.T, F: v.V, Metric: labels.EmptyLabels()}}, nil
	}
	return nil, errors.New("rule result is not a vector or scalar")
}

// ruleQueries implements ruler.Queries.
type ruleQueries struct{ *stack }

func (s ruleQueries) Query(ctx context.Context, expr string, at int64) (promql.Vector, error) {
	return s.settledRuleQuery(ctx, s.engine, expr, at)
}

func (s ruleQueries) QueryGlobal(ctx context.Context, expr string, at int64, q ruler.GlobalQuery) (promql.Vector, error) {
	vector, err := s.settledRuleQuery(ctx, s.globalEngine(q.Partial, q.Local), expr, at)
	if _, ok := errors.AsType[*regions.MissingError](err); ok {
		err = &ruler.MissingRegionError{Err: err}
	}
	return vector, err
}

func (s ruleQueries) Last(ctx context.Context, with labels.Labels, mint, maxt int64) (samples []ruler.Sample, err error) {
	ctx = querier.AskedBy(coverage.Begin(ctx, coverage.Rule), querier.Asker{Rule: true})
	err = lastSamples(s.engine)(ctx, mint, maxt, series.FromLabels(nil, with), func(last push.Last) {
		samples = append(samples, ruler.Sample{Labels: last.Labels.Copy(), At: last.T, Value: last.V})
	})
	return samples, err
}

// labelHorizon is how far back HasLabel looks.
const labelHorizon = time.Hour

func (s ruleQueries) HasLabel(ctx context.Context, metric, label string) (bool, error) {
	now := s.clock.Now()
	q, err := s.engine.Queryable().Querier(now.Add(-labelHorizon).UnixMilli(), now.UnixMilli())
	if err != nil {
		return false, err
	}
	var ms []*labels.Matcher
	if metric != "" {
		ms = append(ms, labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, metric))
	}
	ctx = coverage.Begin(ctx, coverage.Rule)
	values, _, err := q.LabelValues(querier.AskedBy(ctx, querier.Asker{Rule: true}), label, &promstorage.LabelHints{Limit: 1}, ms...)
	return len(values) > 0, errors.Join(err, q.Close())
}

// maxRuleBatch is the maximum number of samples in a batch.
const maxRuleBatch = 5000

// ruleAppender returns ruler.Options.Append. The limits of series apply to the samples of rules as to those of clients, since a rule
// whose labels change with each evaluation can create just as many series. Alerts do not depend on these samples. If a sample is
// rejected, others may have been written.
func (s *stack) ruleAppender() func(context.Context, []ruler.Sample) error {
	appender, hasher := s.appender, ingest.NewHasher()
	return func(ctx context.Context, samples []ruler.Sample) error {
		for part := range slices.Chunk(samples, maxRuleBatch) {
			if err := writeRuleBatch(ctx, appender, hasher, part); err != nil {
				return err
			}
		}
		return nil
	}
}

func writeRuleBatch(ctx context.Context, appender ingest.Appender, hasher *ingest.Hasher, samples []ruler.Sample) error {
	b, err := newRuleBatch(samples, hasher)
	if err != nil {
		return err
	}
	result, err := appender.Append(ctx, &b.batch)
	if err != nil {
		return ruleWriteError(ctx, ingest.AsError(err).Reason, err)
	}
	if worst, ok := result.Rejections.Worst(); ok && worst.Reason.Class() != ingest.Dropped {
		return ruleWriteError(ctx, worst.Reason, errors.New(result.Rejections.String()))
	}
	return nil
}

// ruleWriteError marks errors that a retry may solve. The limit of all active series is not one of them, since it stays
// reached for longer. The error is shown to the rule's owner, so it leaves out the details that may name nodes.
func ruleWriteError(ctx context.Context, why ingest.Reason, err error) error {
	if why.Class() == ingest.Passing && userscope.Of(ctx) != nil {
		err = &ingest.Error{Reason: why}
	}
	if why.Class() == ingest.Passing || why == ingest.TooManyNewSeries || why == ingest.MemoryPressure {
		return &ruler.TemporaryError{Err: err}
	}
	return err
}

// ruleBatch is a batch in which each sample has its own run.
type ruleBatch struct {
	batch ingest.Batch
	sets  []series.Labels
}

func newRuleBatch(samples []ruler.Sample, hasher *ingest.Hasher) (*ruleBatch, error) {
	b := &ruleBatch{}
	b.batch.Source = b
	var pairs []series.Pair
	for _, s := range samples {
		pairs = pairs[:0]
		s.Labels.Range(func(l labels.Label) {
			pairs = append(pairs, series.Pair{Name: []byte(l.Name), Value: []byte(l.Value)})
		})
		set, err := series.FromPairs(nil, pairs)
		if err != nil {
			return nil, err
		}
		run := ingest.Run{Key: hasher.Sum(set)}
		if s.Histogram != nil {
			i := uint32(len(b.batch.Histograms))
			b.batch.Histograms = append(b.batch.Histograms, frame.Histogram{T: s.At, FH: s.Histogram})
			run.Histograms = ingest.Span{From: i, To: i + 1}
		} else {
			i := uint32(len(b.batch.Times))
			b.batch.Times, b.batch.Values = append(b.batch.Times, s.At), append(b.batch.Values, s.Value)
			run.Floats = ingest.Span{From: i, To: i + 1}
		}
		b.batch.Runs, b.sets = append(b.batch.Runs, run), append(b.sets, set)
	}
	return b, nil
}

// AppendPairs implements ingest.Labeler.
func (b *ruleBatch) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	for name, value := range b.sets[run].All() {
		dst = append(dst, series.Pair{Name: name, Value: value})
	}
	return dst, nil
}
