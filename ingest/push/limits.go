package push

import (
	"fmt"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
)

// checkRoom refuses a push that would make the lists of all groups larger than they may be, or exceed the quota of its scope.
func (g *Gateway) checkRoom(e *entry, p *group.Push) error {
	size := e.ListBytes(p)
	if size == 0 {
		return nil
	}
	saved := g.opts.Lists.Get(e.Key)
	growth := usage{bytes: size - len(saved)}
	if saved == nil {
		growth.groups = 1
	}

	total := usage{groups: g.count(), bytes: g.opts.Lists.Bytes() + growth.bytes}
	if growth.bytes > 0 && total.bytes > g.maxBytes() {
		return g.refuseBytes(total.bytes)
	}
	return g.reserve(e.Scope(), growth, total)
}

// maxBytes returns the limit on the size of all lists.
func (g *Gateway) maxBytes() int {
	limit := g.settings.Load().MaxBytes
	if g.opts.clusterMaxBytes > 0 {
		limit = min(limit, g.opts.clusterMaxBytes)
	}
	return limit
}

func (g *Gateway) refuseBytes(total int) error {
	g.metrics.refused[tooManyBytes].Inc()
	limit := g.maxBytes()
	message := fmt.Sprintf("the lists of their series would take %d bytes, and barograph.push.max_bytes is %d", total, limit)
	if limit < g.settings.Load().MaxBytes {
		message += ", which is the most that this cluster allows"
	}
	return ingest.Errorf(ingest.TooManyPushGroups, "%s", message)
}

func (g *Gateway) refuseGroups() error {
	g.metrics.refused[tooManyGroups].Inc()
	return ingest.Errorf(ingest.TooManyPushGroups, "barograph.push.max_groups is %d", g.settings.Load().MaxGroups)
}
