package dedup

import (
	"context"
	"math"
	"sync"
	"time"
)

const (
	// gather is the interval of reports, which are proposed together.
	gather = 500 * time.Millisecond
	// telling is the timeout of that proposal.
	telling = 5 * time.Second
	// reviewing is the interval of decisions about buffered requests.
	reviewing = time.Second
)

// Run reports to other nodes when elected replicas were heard, and handles buffered requests, until ctx ends.
func (e *Elections) Run(ctx context.Context) error {
	var parts sync.WaitGroup
	parts.Go(func() { every(ctx, reviewing, e.review) })
	every(ctx, gather, e.tellOthers)
	parts.Wait()
	return nil
}

func every(ctx context.Context, d time.Duration, do func(context.Context)) {
	tick := time.NewTicker(d)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			do(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// tellOthers proposes the reports that are due. If that fails they stay due, so that after the return of the quorum they are
// known before another replica is elected.
func (e *Elections) tellOthers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, telling)
	defer cancel()
	for hs := e.dueNow(); len(hs) > 0; {
		n := min(len(hs), maxHearings)
		if _, _, err := e.propose(ctx, command{heard: hs[:n]}); err != nil {
			return
		}
		hs = hs[n:]
	}
}

// dueNow returns the reports that are due. If the last proposal failed it always returns one, to test whether proposals work
// again.
func (e *Elections) dueNow() []hearing {
	set, now := e.settings.Load(), e.opts.Clock.Now().UnixMilli()
	e.mu.Lock()
	defer e.mu.Unlock()
	var hs []hearing
	var nothing hearing
	for pair, v := range e.mu.views {
		t := e.table.get(pair)
		if t.seq == 0 || t.replica != v.replica {
			continue
		}
		nothing = hearing{pair: pair, replica: t.replica, at: math.MinInt64, oldest: math.MaxInt64, newest: math.MinInt64}
		if h, due := t.tells(v.heard, v.oldest, v.newest, now, set); due {
			h.pair = pair
			hs = append(hs, h)
		}
	}
	if len(hs) == 0 && nothing.pair != "" && e.mu.agreed.IsZero() {
		hs = append(hs, nothing)
	}
	return hs
}
