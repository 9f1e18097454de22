package api

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier"
)

func (a *API) series(r request) (response, error) {
	if len(r.form["match[]"]) == 0 {
		return response{}, fail(badData, errors.New("no match[] parameter provided"))
	}
	limit, err := r.limit()
	if err != nil {
		return response{}, err
	}
	mint, maxt, err := r.bounds()
	if err != nil {
		return response{}, err
	}
	sets, err := a.matchers(r)
	if err != nil {
		return response{}, badParam("match[]", err)
	}
	a.countLookups(r.Context(), sets)

	found, err := a.opts.Engine.Select(r.Context(), querier.SelectRequest{
		Mint: mint, Maxt: maxt, Selectors: sets, LabelsOnly: true, Limit: oneMore(limit),
	})
	if err != nil {
		return response{}, err
	}
	ans := response{data: labelSets(found.Series), done: found.Close}
	if limit > 0 && len(found.Series) > limit {
		ans.data = labelSets(found.Series[:limit])
		ans.warnings.Add(errTruncated)
	}
	return ans, nil
}

func (a *API) labelNames(r request) (response, error) {
	return a.labelList(r, func(ctx context.Context, q promstorage.Querier, hints *promstorage.LabelHints, ms []*labels.Matcher) ([]string, annotations.Annotations, error) {
		return q.LabelNames(ctx, hints, ms...)
	})
}

func (a *API) labelValues(r request) (response, error) {
	name := r.PathValue("name")
	if strings.HasPrefix(name, "U__") {
		name = model.UnescapeName(name, model.ValueEncodingEscaping)
	}
	if !model.UTF8Validation.IsValidLabelName(name) {
		return response{}, failf(badData, "invalid label name: %q", name)
	}
	return a.labelList(r, func(ctx context.Context, q promstorage.Querier, hints *promstorage.LabelHints, ms []*labels.Matcher) ([]string, annotations.Annotations, error) {
		return q.LabelValues(ctx, name, hints, ms...)
	})
}

// labelQuery returns label names or values of the series that the matchers select.
type labelQuery func(context.Context, promstorage.Querier, *promstorage.LabelHints, []*labels.Matcher) ([]string, annotations.Annotations, error)

// labelList responds with the results of ask, joined over all match[] parameters.
func (a *API) labelList(r request, ask labelQuery) (response, error) {
	limit, err := r.limit()
	if err != nil {
		return response{}, err
	}
	mint, maxt, err := r.bounds()
	if err != nil {
		return response{}, err
	}
	sets, err := a.matchers(r)
	if err != nil {
		return response{}, err
	}
	if a.countLookups(r.Context(), sets); len(sets) == 0 {
		sets = [][]*labels.Matcher{nil}
	}
	q, err := a.opts.Engine.Queryable().Querier(mint, maxt)
	if err != nil {
		return response{}, err
	}
	// The strings are valid until the querier is closed.
	ans := response{done: func() { _ = q.Close() }}
	found := stringList{}
	for _, ms := range sets {
		part, warnings, err := ask(r.Context(), q, &promstorage.LabelHints{Limit: oneMore(limit)}, ms)
		if err != nil {
			return ans, err
		}
		found = append(found, part...)
		ans.warnings.Merge(warnings)
	}
	slices.Sort(found)
	found = slices.Compact(found)
	if limit > 0 && len(found) > limit {
		found = found[:limit]
		ans.warnings.Add(errTruncated)
	}
	ans.data = found
	return ans, nil
}

// oneMore returns the limit for the storage: one more, to see whether the result was truncated.
func oneMore(limit int) int {
	if limit > 0 && limit+1 > limit {
		return limit + 1
	}
	return limit
}
