package push

import (
	"context"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// paused reports whether repeats must wait, because stored values are being corrected. After a pause, it has all groups reloaded.
func (g *Gateway) paused() bool {
	if g.opts.Paused == nil {
		return false
	}

	g.revision.Lock()
	defer g.revision.Unlock()
	paused, revision := g.opts.Paused()
	if !paused && revision != g.revision.loaded {
		g.revision.loaded = revision
		g.epoch.Add(1)
		g.adopt()
	}
	return paused
}

// watchPauses notices the end of a pause even if no group is due, since there may be new lists.
func (g *Gateway) watchPauses(ctx context.Context) {
	for backoff.Sleep(ctx, time.Second) {
		g.paused()
	}
}
