package fanout

import (
	"context"
	"slices"

	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// Known returns what any read of a time range lacks, whichever replicas respond.
func (f *Fanout) Known(span series.Span) coverage.Coverage {
	missing := slices.Clip(f.opts.Missing())
	for _, unfilled := range f.opts.Unfilled() {
		missing = append(missing, coverage.Missing{Cause: coverage.Copying, Span: unfilled})
	}
	return coverage.Coverage{Missing: missing}.Filter(func(m coverage.Missing) bool { return m.Overlaps(span) })
}

// admit reports what a plan is known to lack, and returns an error if the reader's policy does not accept that. It must be called
// before the samples are read, since a copy may finish in between.
func (f *Fanout) admit(ctx context.Context, p *plan.Plan) error {
	if err := reportMissing(ctx, p.Missing, nil); err != nil {
		return err
	}
	return coverage.Report(ctx, f.Known(series.Span{Mint: p.Mint, Maxt: p.Maxt}).Missing...)
}

// reportMissing is like coverage.Report, with a *MissingError. failure is the error of the node that was to read the samples, if any.
func reportMissing(ctx context.Context, missing []plan.Missing, failure error) error {
	if len(missing) == 0 {
		return nil
	}

	missing = slices.Clone(missing)
	for i := range missing {
		if failure != nil && missing[i].Cause == coverage.Unreachable {
			missing[i].Why = failure.Error()
		}
	}
	if refused := plan.Refused(coverage.PolicyOf(ctx), missing); len(refused) > 0 {
		return &MissingError{Missing: refused, Err: failure}
	}

	coverage.Note(ctx, plan.CoverageOf(missing).Missing...)
	explain.ReadOf(ctx).Lacks(plan.Temporary(missing))
	return nil
}
