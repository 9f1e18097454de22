package api

import (
	"cmp"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/scope"
)

// description is the metadata of a metric as JSON.
type description struct {
	Type string `json:"type"`
	Help string `json:"help"`
	Unit string `json:"unit"`
}

func describe(m frame.Metadata) description {
	return description{Type: cmp.Or(m.Type, "unknown"), Help: m.Help, Unit: m.Unit}
}

func (a *API) metadata(r request) (response, error) {
	limit, err := r.number("limit", -1)
	if err != nil {
		return response{}, err
	}
	perMetric, err := r.number("limit_per_metric", -1)
	if err != nil {
		return response{}, err
	}
	stored, err := a.opts.Engine.Metadata(r.Context())
	if err != nil {
		return response{}, err
	}
	all := slices.Clone(stored)
	var ans response
	// The storage has one description of each metric, but targets may differ. They belong to no scope.
	if a.opts.Targets.Metadata != nil && scope.Of(r.Context()) == nil {
		exposed, err := a.opts.Targets.Metadata(r.Context(), MetadataQuery{Metric: r.value("metric"), Limit: -1, Distinct: true})
		if err != nil {
			ans.warnings.Add(err)
		}
		for _, m := range exposed {
			all = append(all, m.Metadata)
		}
	}
	found := map[string][]description{}
	for _, m := range all {
		known, seen := found[m.Metric]
		d := describe(m)
		switch {
		case r.value("metric") != "" && r.value("metric") != m.Metric,
			!seen && limit >= 0 && len(found) >= limit,
			perMetric > 0 && len(known) >= perMetric,
			slices.Contains(known, d):
			continue
		}
		found[m.Metric] = append(known, d)
	}
	ans.data = found
	return ans, nil
}

func (a *API) queryExemplars(r request) (response, error) {
	mint, maxt, err := r.bounds()
	if err != nil {
		return response{}, err
	}
	if maxt < mint {
		return response{}, failf(badData, "end timestamp must not be before start timestamp")
	}
	expr, err := a.opts.Engine.ParseExpr(r.Context(), r.value("query"))
	if err != nil {
		return response{}, fail(badData, err)
	}
	selectors := parser.ExtractSelectors(expr)
	if len(selectors) > a.opts.MaxSelectors {
		return response{}, failf(badData, "%d selectors in the query, at most %d are accepted", len(selectors), a.opts.MaxSelectors)
	}
	if len(selectors) == 0 {
		return response{}, nil // As Prometheus: 204.
	}
	a.countReads(r.Context(), selectors...)
	found, err := a.opts.Engine.Exemplars(r.Context(), mint, maxt, selectors...)
	if err != nil {
		return response{}, err
	}
	b := labels.NewScratchBuilder(16)
	data := make(exemplarList, len(found))
	for i, s := range found {
		data[i] = exemplars{series: s.Labels.Labels(&b), list: s.Exemplars}
	}
	slices.SortFunc(data, func(x, y exemplars) int { return labels.Compare(x.series, y.series) })
	return response{data: data}, nil
}
