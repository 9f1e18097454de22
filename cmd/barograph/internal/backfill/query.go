package backfill

import (
	"context"
	"errors"
	"fmt"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cmd/barograph/apiclient"
	"github.com/barograph-db/barograph/storage/coverage"
)

// permanentError is an error of a query that would occur again.
type permanentError struct{ error }

// Unwrap returns the cause.
func (e permanentError) Unwrap() error { return e.error }

// IsPermanent reports whether it is pointless to repeat a query after an error.
func IsPermanent(err error) bool { return errors.As(err, new(permanentError)) }

// rangeResult is the result of a range query, with its annotations.
type rangeResult struct {
	matrix          model.Matrix
	warnings, infos []string
	coverage        coverage.Coverage
}

// annotate adds what came with the last response to a result.
func (b *Backfill) annotate(result *rangeResult, warnings, infos []string) error {
	covered, err := b.responses.Coverage(warnings)
	if err != nil {
		return permanentError{err}
	}

	result.warnings = append(result.warnings, warnings...)
	result.infos = append(result.infos, infos...)
	result.coverage = result.coverage.Merge(covered)
	return nil
}

// query evaluates an expression at all times of a range.
func (b *Backfill) query(ctx context.Context, expr string, r v1.Range) (result rangeResult, err error) {
	err = b.opts.Retry(ctx, func(ctx context.Context) error {
		v, warnings, infos, err := b.api.QueryRange(ctx, expr, r)
		if err != nil {
			return queryError(err)
		}
		matrix, ok := v.(model.Matrix)
		if !ok {
			return permanentError{fmt.Errorf("query: the answer is a %s", v.Type())}
		}
		result.matrix = matrix
		return b.annotate(&result, warnings, infos)
	})
	return result, err
}

// queryError returns the error of a query, as a permanentError if it would occur again.
func queryError(err error) error {
	var refused *v1.Error
	if !errors.As(err, &refused) {
		return err
	}

	err = fmt.Errorf("query: %w", apiclient.WithDetail(err))
	if refused.Type == v1.ErrBadData || refused.Type == v1.ErrExec || apiclient.IsDenied(refused) {
		return permanentError{err}
	}
	return err
}

// queryEach evaluates an expression with one instant query for each time of a window.
func (b *Backfill) queryEach(ctx context.Context, expr string, w window) (rangeResult, error) {
	var result rangeResult
	streams := map[string]*model.SampleStream{}
	for t := w.first; t <= w.last; t += w.step {
		var vector model.Vector
		err := b.opts.Retry(ctx, func(ctx context.Context) error {
			v, warnings, infos, err := b.api.Query(ctx, expr, time.UnixMilli(t))
			if err != nil {
				return queryError(err)
			}
			if err := b.annotate(&result, warnings, infos); err != nil {
				return err
			}
			vector, err = asVector(v)
			return err
		})
		if err != nil {
			return rangeResult{}, err
		}

		for _, sample := range vector {
			if sample.Histogram != nil {
				return rangeResult{}, permanentError{errHistograms}
			}
			key := sample.Metric.String()
			if streams[key] == nil {
				streams[key] = &model.SampleStream{Metric: sample.Metric}
				result.matrix = append(result.matrix, streams[key])
			}
			streams[key].Values = append(streams[key].Values, model.SamplePair{Timestamp: model.Time(t), Value: sample.Value})
		}
	}
	return result, nil
}

// asVector returns the result of an instant query as a rule records it.
func asVector(v model.Value) (model.Vector, error) {
	switch v := v.(type) {
	case model.Vector:
		return v, nil
	case *model.Scalar:
		return model.Vector{{Value: v.Value}}, nil
	}
	return nil, permanentError{fmt.Errorf("query: the answer is a %s", v.Type())}
}
