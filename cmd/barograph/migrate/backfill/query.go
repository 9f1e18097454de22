package backfill

import (
	"context"
	"errors"
	"fmt"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
)

// rangeResult is the result of a range query, with its annotations.
type rangeResult struct {
	matrix          model.Matrix
	warnings, infos []string
	coverage        coverage.Coverage
}

// evaluation is one call of the query API.
type evaluation func(v1.API) (model.Value, v1.Warnings, v1.Infos, error)

// run returns the value of an evaluation, and adds its annotations to the result.
func (r *rangeResult) run(ctx context.Context, caller apiclient.Caller, evaluate evaluation) (value model.Value, _ error) {
	var (
		warnings v1.Warnings
		infos    v1.Infos
	)
	covered, err := caller.Query(ctx, func(api v1.API) (_ v1.Warnings, err error) {
		value, warnings, infos, err = evaluate(api)
		if errors.As(err, new(*v1.Error)) {
			err = fmt.Errorf("query: %w", apiclient.WithDetail(err))
		}
		return warnings, err
	})

	r.warnings = append(r.warnings, warnings...)
	r.infos = append(r.infos, infos...)
	r.coverage = r.coverage.Merge(covered)
	return value, err
}

// queryRange evaluates an expression at all times of a range.
func queryRange(ctx context.Context, caller apiclient.Caller, expr string, r v1.Range) (result rangeResult, _ error) {
	v, err := result.run(ctx, caller, func(api v1.API) (model.Value, v1.Warnings, v1.Infos, error) { return api.QueryRange(ctx, expr, r) })
	if err != nil {
		return rangeResult{}, err
	}

	matrix, ok := v.(model.Matrix)
	if !ok {
		return rangeResult{}, httpretry.Permanent(fmt.Errorf("query: the answer is a %s", v.Type()))
	}
	result.matrix = matrix
	return result, nil
}

// queryEach evaluates an expression with one instant query for each time of a window.
func queryEach(ctx context.Context, caller apiclient.Caller, expr string, w window) (rangeResult, error) {
	var result rangeResult
	streams := map[string]*model.SampleStream{}
	for t := w.first; t <= w.last; t += w.step {
		v, err := result.run(ctx, caller, func(api v1.API) (model.Value, v1.Warnings, v1.Infos, error) {
			return api.Query(ctx, expr, time.UnixMilli(t))
		})
		if err != nil {
			return rangeResult{}, err
		}
		vector, err := asVector(v)
		if err != nil {
			return rangeResult{}, err
		}

		for _, sample := range vector {
			if sample.Histogram != nil {
				return rangeResult{}, httpretry.Permanent(errHistograms)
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
	return nil, httpretry.Permanent(fmt.Errorf("query: the answer is a %s", v.Type()))
}
