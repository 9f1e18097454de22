package fanout

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/series"
)

// ErrUnfilled begins the warnings about samples that have yet to be copied from the other site. They name neither shards nor nodes.
var ErrUnfilled = errors.New("the answer may be incomplete")

// warnOfUnfilled adds a warning for each time range of the query that this site has yet to copy from the other one. It must be called
// before the samples are read, since the copy may finish in between.
func (f *Fanout) warnOfUnfilled(ctx context.Context, q plan.Query) {
	warnings := lossesOf(ctx)
	if warnings == nil {
		return
	}
	for _, span := range f.opts.Unfilled() {
		if span.Overlaps(series.Span{Mint: q.Mint, Maxt: q.Maxt}) {
			warnings.add(fmt.Errorf("%w: %s", ErrUnfilled, describeUnfilled(span)))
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
