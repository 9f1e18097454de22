package api

import (
	"context"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/scope"
)

// Regions answers one request from several regions.
type Regions interface {
	Engine
	// Admit is called first, with the user's scope or nil. It returns an error if the scope can't be enforced.
	Admit(*scope.Scope) error
	// Warnings say what the answer lacks.
	Warnings() []error
	// Again reports whether the request must be answered anew: a region has failed after something was read from it. The
	// next answer leaves it out.
	Again() bool
	// Explain returns an error as users should see it.
	Explain(err error) error
}

// over returns the API for a request to the named regions, or nil if there are no other regions to ask.
func (a *API) over(ctx context.Context, names string, incomplete bool) (*API, Regions, error) {
	if names == "" || a.opts.Regions == nil {
		return nil, nil, nil
	}
	regions, err := a.opts.Regions(names, incomplete)
	switch {
	case err != nil:
		return nil, nil, badParam("region", err)
	case regions == nil:
		return nil, nil, nil
	}
	if err := regions.Admit(scope.Of(ctx)); err != nil {
		return nil, nil, fail(forbidden, err)
	}
	b := *a
	b.opts.Engine = regions
	b.opts.ExternalLabels = labels.EmptyLabels // They are this region's.
	if a.opts.Store.Stats != nil {
		b.opts.Store.Stats = func(ctx context.Context, limit int) (TSDBStats, error) {
			c, err := regions.Cardinality(ctx, querier.Counted{Ranking: limit})
			if err != nil {
				return TSDBStats{}, err
			}
			return RankedStats(c, limit), nil
		}
	}
	return &b, regions, nil
}

// handleRegions calls the handler for several regions. It returns false if there are no other regions to ask.
func (a *API) handleRegions(e endpoint, r request, partial bool) (ans response, ok bool, err error) {
	b, regions, err := a.over(r.Context(), r.value("region"), partial)
	if b == nil {
		return response{}, err != nil, err
	}
	for {
		ans, err = b.withPolicy(e, r, queryPolicy(partial))
		if !regions.Again() {
			for _, w := range regions.Warnings() {
				ans.warnings.Add(w)
			}
			return ans, true, suggestPartial(regions.Explain(err), partial)
		}
		if ans.done != nil {
			ans.done()
		}
	}
}
