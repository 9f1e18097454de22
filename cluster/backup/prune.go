package backup

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/archive"
)

// pruneInterval is the time between two prunings.
const pruneInterval = time.Hour

// pruner prunes an archive beside the rounds, which must not wait for it. Its methods are called by one goroutine.
type pruner struct {
	logger  *slog.Logger
	metrics *metrics

	since   time.Time // when the last pruning began
	cancel  context.CancelFunc
	running sync.WaitGroup
	busy    atomic.Bool
	lost    atomic.Pointer[map[string]bool]
}

// start begins to prune if that is due. It does not need a successful round, since the bucket may be full.
func (p *pruner) start(ctx context.Context, s *session) {
	now, settled := s.reached(s.now())
	if !settled || s.checkpoint.Forked || !p.since.IsZero() && time.Since(p.since) < pruneInterval || !p.busy.CompareAndSwap(false, true) {
		return
	}
	p.since = time.Now()
	a, policy := s.archive, archive.Policy{Now: now, Keep: s.keep(), Spare: s.contents.keys()}
	policy.Spare[s.last.Catalog.Key] = true
	for _, d := range s.catalog.Deletions {
		policy.Deletions = append(policy.Deletions, d.At)
	}
	ctx, cancel := context.WithCancel(ctx)
	p.cancel = cancel
	p.running.Go(func() {
		defer p.busy.Store(false)
		defer cancel()
		result, err := a.Prune(ctx, policy)
		p.metrics.pruned.Add(float64(result.Manifests + result.Objects))
		if result.Manifests+result.Objects > 0 {
			p.logger.Info("Pruned old backups", "backups", result.Manifests, "objects", result.Objects)
		}
		if err != nil && ctx.Err() == nil {
			p.metrics.pruneFailures.Inc()
			p.logger.Warn("Could not prune all old backups; retrying in an hour", "err", err)
		}
		if len(result.Lost) > 0 {
			p.logger.Warn("Lists of some backups are missing or corrupt; those that the newest backup needs are written again", "lists", len(result.Lost))
			p.lost.Store(&result.Lost)
		}
	})
}

// takeLost returns the lists that were found to be lost since the last call.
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
