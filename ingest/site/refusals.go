package site

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// refusalsMethod asks a node for Refusals.Periods.
	refusalsMethod = "site.refusals"
	// maxRefusals is how many periods a node remembers. The leader collects them long before the next one can have ended.
	maxRefusals = 4
)

// Refusals records when a node could not store writes, as on a full disk or without a quorum. It is safe for concurrent use.
type Refusals struct {
	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock

	mu      sync.Mutex
	periods []series.Span
}

// Over returns an appender whose failures are recorded.
func (r *Refusals) Over(next ingest.Appender) ingest.Appender { return refusalRecorder{r, next} }

type refusalRecorder struct {
	refusals *Refusals
	next     ingest.Appender
}

// Append implements ingest.Appender.
func (a refusalRecorder) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	result, err := a.next.Append(ctx, b)
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) && ingest.AsError(err).Reason == ingest.StoreUnavailable {
		a.refusals.add(a.refusals.Clock.Now().UnixMilli())
	}
	return result, err
}

// add records a refusal. Successes do not end a period, since only some shards may be unwritable.
func (r *Refusals) add(at int64) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if n := len(r.periods); n > 0 {
		last := &r.periods[n-1]
		if at-last.Maxt <= gapThreshold.Milliseconds() {
			last.Maxt = max(last.Maxt, at)
			return
		}
		if !isGap(*last) {
			r.periods = r.periods[:n-1]
		}
	}
	r.periods = append(r.periods[max(0, len(r.periods)+1-maxRefusals):], series.Span{Mint: at, Maxt: at})
}

// Periods returns the latest periods with refusals, in Unix milliseconds. A nil Refusals has none.
func (r *Refusals) Periods() []series.Span {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.periods)
}

// runRefusals queues the refusals of all nodes as gaps while this node leads, until ctx ends. It does not wait for the link, or
// for their end, because a restart would forget them.
func (s *Site) runRefusals(ctx context.Context) {
	for backoff.Sleep(ctx, shareInterval) {
		if !s.decides() || s.cursor().Site.Pair.Since == 0 || !s.watcher.lastPartner().FillsGaps {
			continue
		}

		asking, cancel := context.WithTimeout(ctx, writesTimeout)
		others, _ := peers.GatherJSON[[]series.Span](asking, s.opts.Peers, refusalsMethod, struct{}{}) // A silent node reports later.
		cancel()
		periods := slices.Concat(append(others, s.opts.Active.Refusals.Periods())...)
		slices.SortFunc(periods, func(a, b series.Span) int { return cmp.Compare(a.Mint, b.Mint) })

		_ = s.change(ctx, func(m *standby.Cursor) error { // The next round tries again.
			queueRefusals(&m.Site.Pair, periods)
			return nil
		})
	}
}
