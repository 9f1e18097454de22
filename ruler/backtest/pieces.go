package backtest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// firstPiece and maxPiece are the numbers of steps in the first range query and in the largest.
	firstPiece, maxPiece = 256, 2048
	// maxAttempts is how often a query is sent if it has temporary errors.
	maxAttempts = 5
)

var retryBackoff = backoff.Policy{Initial: 500 * time.Millisecond, Max: 5 * time.Second}

// visitor gets the result of the expression at a timestamp, or the error of that evaluation. It must not keep the vector.
type visitor func(at int64, vector promql.Vector, failure error) error

// scan evaluates the expression at the timestamps with indexes in [from, to), in order.
func (r *run) scan(ctx context.Context, from, to int64, visit visitor) error {
	for from < to {
		n := min(r.piece, to-from)
		res, err := r.query(ctx, r.rule.Query(), r.queryTime(from), r.queryTime(from+n-1))
		cause, evaluating := errors.AsType[*EvalError](err)
		switch {
		case err == nil:
			r.piece = min(2*r.piece, r.maxPiece)
			err = r.visitPiece(ctx, res, from, n, visit)
		case !evaluating:
		case n > 1:
			if r.piece = n / 2; cause.Limit {
				r.maxPiece = r.piece
			}
			continue
		case cause.Limit:
			err = overLimit("%w", cause)
		default:
			r.piece = 1
			err = visit(r.at(from), nil, cause)
			r.advance()
		}
		if err != nil {
			return err
		}
		from += n
	}
	return nil
}

// queryTime returns the time at which the evaluation with an index queries.
func (r *run) queryTime(k int64) int64 { return r.at(k) - r.group.QueryOffset.Milliseconds() }

func (r *run) visitPiece(ctx context.Context, res Result, from, n int64, visit visitor) error {
	defer res.Close()
	for k, vector := range vectors(res.Value, r.queryTime(from), r.step, n) {
		if err := errors.Join(visit(r.at(from+k), vector, nil), ctx.Err()); err != nil {
			return err
		}
		r.advance()
	}
	return nil
}

// query sends a query, and repeats it after temporary errors.
func (r *run) query(ctx context.Context, expr string, start, end int64) (Result, error) {
	for attempt := 1; ; attempt++ {
		res, err := r.opts.Query(ctx, Query{Expr: expr, Start: start, End: end, Step: r.step, Global: r.global})
		switch {
		case err == nil:
			r.downsampled = r.downsampled || res.Downsampled
			r.coverage = r.coverage.Merge(res.Coverage)
			r.warnings.add(res.Warnings...)
			r.infos.add(res.Infos...)
			return res, nil
		case ctx.Err() != nil:
			return res, ctx.Err()
		case !isTemporary(err) || attempt == maxAttempts:
			return res, err
		}
		r.metrics.retries.Inc()
		if !backoff.Sleep(ctx, retryBackoff.Delay(attempt)) {
			return res, ctx.Err()
		}
	}
}

// templateQuery answers a query in the template of a label.
func (r *run) templateQuery(ctx context.Context, expr string, at int64) (own promql.Vector, _ error) {
	res, err := r.query(ctx, expr, at, at)
	if err != nil {
		return nil, err
	}
	defer res.Close()
	if t := res.Value.Type(); t != parser.ValueTypeVector && t != parser.ValueTypeScalar {
		return nil, fmt.Errorf("the query returns a %s, not a vector or scalar", parser.DocumentedType(t))
	}
	for _, vector := range vectors(res.Value, at, r.step, 1) {
		for _, s := range vector {
			if s.H != nil {
				s.H = s.H.Copy()
			}
			own = append(own, s)
		}
	}
	return own, nil
}

// vectors yields the index and the samples of each step of a result. A vector is valid until the next one is yielded.
func vectors(value parser.Value, start, step, steps int64) iter.Seq2[int64, promql.Vector] {
	return func(yield func(int64, promql.Vector) bool) {
		switch v := value.(type) {
		case promql.Vector:
			yield(0, v)
		case promql.Scalar:
			yield(0, promql.Vector{{T: v.T, F: v.V}})
		case promql.Matrix:
			next := make([]struct{ float, histogram int }, len(v))
			var vector promql.Vector
			for k := range steps {
				t := start + k*step
				vector = vector[:0]
				for i := range v {
					switch s, n := &v[i], &next[i]; {
					case n.float < len(s.Floats) && s.Floats[n.float].T == t:
						vector = append(vector, promql.Sample{Metric: s.Metric, T: t, F: s.Floats[n.float].F})
						n.float++
					case n.histogram < len(s.Histograms) && s.Histograms[n.histogram].T == t:
						vector = append(vector, promql.Sample{Metric: s.Metric, T: t, H: s.Histograms[n.histogram].H})
						n.histogram++
					}
				}
				if !yield(k, vector) {
					return
				}
			}
		}
	}
}
