package backup

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/ingest/backup/archive"
	"github.com/barograph-db/barograph/ingest/catalog"
)

const (
	// pruneInterval is the time between two prunings. It also passes before the first one, and after the clock was set:
	// a machine that starts with a wrong clock corrects it within minutes, and would have pruned every backup by then.
	pruneInterval = time.Hour
	// clockJump is the smallest change of the clock that postpones pruning.
	clockJump = time.Minute
)

// pruner prunes an archive beside the rounds, which must not wait for it. Its methods are called by one goroutine.
type pruner struct {
	logger  *slog.Logger
	metrics *metrics

	since   time.Time // when the current interval began
	cancel  context.CancelFunc
	running sync.WaitGroup
	busy    atomic.Bool
	lost    atomic.Pointer[map[string]bool]
}

// start begins to prune if that is due. newest is the time of the manifest that has just been written.
func (p *pruner) start(ctx context.Context, a *archive.Archive, newest int64, keep time.Duration, deletions []catalog.Deletion) {
	now := time.Now()
	if p.since.IsZero() || (now.Round(0).Sub(p.since.Round(0))-now.Sub(p.since)).Abs() > clockJump {
		p.since = now
	}
	if now.Sub(p.since) < pruneInterval || !p.busy.CompareAndSwap(false, true) {
		return
	}
	p.since = now
	policy := archive.Policy{Now: min(newest, now.UnixMilli()), Keep: keep}
	for _, d := range deletions {
		policy.Deletions = append(policy.Deletions, d.At)
	}
	ctx, cancel := context.WithCancel(ctx)
	p.cancel = cancel
	p.running.Go(func() {
		defer p.busy.Store(false)
		defer cancel()
		result, err := a.Prune(ctx, policy)
		p.metrics.pruned.Add(float64(result.Manifests + result.Objects))
		if err != nil && ctx.Err() == nil {
			p.metrics.pruneFailures.Inc()
			p.logger.Warn("Could not prune old backups; retrying in an hour", "err", err)
		}
		if len(result.Lost) > 0 {
			p.logger.Warn("Objects of some backups are missing or corrupt; those that the newest backup needs are uploaded again", "objects", len(result.Lost))
			p.lost.Store(&result.Lost)
		}
	})
}

// takeLost returns the objects that were found to be lost since the last call.
func (p *pruner) takeLost() map[string]bool {
	if lost := p.lost.Swap(nil); lost != nil {
		return *lost
	}
	return nil
}

// stop ends a pruning that is in progress.
func (p *pruner) stop() {
	if p.cancel != nil {
		p.cancel()
	}
	p.running.Wait()
	p.lost.Store(nil)
}
