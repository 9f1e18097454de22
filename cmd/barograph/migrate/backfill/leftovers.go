package backfill

import (
	"context"
	"fmt"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"

	"github.com/barograph-db/barograph/storage/coverage"
)

// Leftovers describes stored results that the rules do not yield, such as those of an earlier version of a rule.
type Leftovers struct {
	Samples int64
	// Metric is the first one that has some. Mint and Maxt cover all of them.
	Metric     string
	Mint, Maxt int64
}

func (l *Leftovers) add(metric string, t, samples int64) {
	if l.Samples == 0 {
		*l = Leftovers{Metric: metric, Mint: t, Maxt: t}
	}
	l.Samples, l.Mint, l.Maxt = l.Samples+samples, min(l.Mint, t), max(l.Maxt, t)
}

// Leftovers returns those in the windows that are finished.
func (b *Backfill) Leftovers() Leftovers { return b.leftovers }

// output is a metric of a group. Several of its rules may record it.
type output struct {
	group  *pastGroup
	metric string
}

// resultCounts has the number of results at each timestamp of one window.
type resultCounts map[output]map[int64]int64

func (c resultCounts) add(r *pastRule, all []prompb.TimeSeries) {
	key := output{r.group, r.Name}
	if c[key] == nil {
		c[key] = map[int64]int64{}
	}
	for _, s := range all {
		for _, sample := range s.Samples {
			if !value.IsStaleNaN(sample.Value) {
				c[key][sample.Timestamp]++
			}
		}
	}
}

// findLeftovers compares the number of samples that the server has in a window with the number of results that were written there.
//
// Only samples at the very timestamps of a group count. Each group has its own, so other groups may record the same metric.
func (b *Backfill) findLeftovers(ctx context.Context, written resultCounts, from, until int64) error {
	// If the server lacks samples, the rules' own queries have dealt with that.
	caller := b.opts.Client.Caller(coverage.PartialQuery, b.opts.Retries)

	for _, r := range b.ordered {
		key := output{r.group, r.Name}
		results, unchecked := written[key]
		if !unchecked {
			continue
		}
		delete(written, key)

		w := r.group.looks(from, until)
		steps := v1.Range{Start: time.UnixMilli(w.first), End: time.UnixMilli(w.last), Step: r.group.Interval}
		stored, err := queryRange(ctx, caller, fmt.Sprintf("count(timestamp({__name__=%q}) == time())", r.Name), steps)
		if err != nil {
			return fmt.Errorf("look for earlier results of %s: %w", r.Name, err)
		}
		for _, counts := range stored.matrix {
			for _, p := range counts.Values {
				t := int64(p.Timestamp)
				if surplus := int64(p.Value) - results[t]; surplus > 0 {
					b.leftovers.add(r.Name, t, surplus)
				}
			}
		}
	}
	return nil
}
