package fanout

import (
	"context"
	"math"
	"time"

	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/series"
)

// warnOfUnfilled adds a warning for each time range of the query that this site has yet to copy from the other one. It must be called
// before the samples are read, since the copy may finish in between.
func (f *Fanout) warnOfUnfilled(ctx context.Context, q plan.Query) {
	warnings := lossesOf(ctx)
	if warnings == nil {
		return
	}
	for _, span := range f.opts.Unfilled() {
		if span.Overlaps(series.Span{Mint: q.Mint, Maxt: q.Maxt}) {
			warnings.add("the answer may be incomplete: " + describeUnfilled(span))
		}
	}
}

func describeUnfilled(span series.Span) string {
	if span == series.Always() {
		return "this site does not know yet which samples it has to copy from the other site"
	}

	format := func(t int64) string { return time.UnixMilli(t).UTC().Format(time.RFC3339) }
	times := "before " + format(span.Maxt)
	if span.Mint != math.MinInt64 {
		times = "between " + format(span.Mint) + " and " + format(span.Maxt)
	}
	return "this site has yet to copy the other site's samples " + times
}
