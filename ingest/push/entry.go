package push

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/storage/scope"
)

// entry is a group of this node.
type entry struct {
	// Whoever holds the turn owns the fields up to created.
	*group.Group
	turn  turn
	epoch uint64 // see Gateway.epoch
	// listSum is the checksum of the saved list from which the group was loaded, or that it has saved since.
	listSum uint64
	// graceUntil is the time until which Run does not load the group, since its next push most likely makes that needless.
	graceUntil int64
	// busySince is when pushes began to keep the group from being loaded; 0: they don't.
	busySince int64
	// unreadableSince is when its values first failed to load. It is zero once they have loaded.
	unreadableSince time.Time
	// contests are its series in other groups, as of a grouping.Rivals.Revision.
	contests         map[grouping.Group]group.Contest
	contestsRevision uint64

	created int64
	queue   queue
}

// maxGrace limits how long the repeats of a group wait for its next push, in milliseconds. They are stored afterwards.
const maxGrace = 30_000

func (g *Gateway) giveGrace(e *entry) { e.graceUntil = g.now() + min(int64(g.every()), maxGrace) }

// turn is a lock that is held during I/O. It is a channel, so that who waits for it can give up.
type turn chan struct{}

func (t turn) try() bool {
	select {
	case t <- struct{}{}:
		return true
	default:
		return false
	}
}

func (t turn) end() { <-t }

// adopt takes over the groups of which there are lists and that are this node's. They are loaded when they are needed.
func (g *Gateway) adopt() {
	for key := range g.opts.Lists.All() {
		if mine, agreed := g.mine(key.Hash()); mine && agreed && key != targetKey {
			g.findOrAdd(key, math.MaxInt)
		}
	}
}

func (g *Gateway) find(key grouping.Group) *entry {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.mu.groups[key]
}

// findOrAdd returns a group, and adds it if it is missing. It returns nil if there would be more than maxGroups.
func (g *Gateway) findOrAdd(key grouping.Group, maxGroups int) *entry {
	if e := g.find(key); e != nil {
		return e
	}
	epoch := g.epoch.Load()
	saved := g.opts.Lists.Get(key)

	g.mu.Lock()
	defer g.mu.Unlock()
	if e := g.mu.groups[key]; e != nil || len(g.mu.groups) >= maxGroups {
		return e
	}
	e := &entry{Group: group.New(&g.groupOpts, key, g.view.Load(), saved), turn: make(turn, 1), epoch: epoch, created: g.now()}
	if saved != nil && !grouping.HasEnds(saved) {
		g.giveGrace(e)
	}
	g.mu.groups[key] = e
	g.agenda.wake(e, g.every().After(e.Hash, e.created))
	return e
}

// count returns the number of this node's groups.
func (g *Gateway) count() int {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return len(g.mu.groups)
}

// keys returns the keys of the groups whose own series are in a scope, in no order.
func (g *Gateway) keys(s *scope.Scope) []grouping.Group {
	g.mu.RLock()
	keys := slices.Collect(maps.Keys(g.mu.groups))
	g.mu.RUnlock()
	return slices.DeleteFunc(keys, func(key grouping.Group) bool { return !keyWithin(key, s) })
}

// hold returns a loaded group that the caller must release, or nil if there is none.
func (g *Gateway) hold(ctx context.Context, key grouping.Group) (*entry, error) {
	for {
		e := g.find(key)
		if e == nil {
			return nil, nil
		}
		if !e.turn.try() {
			timeout := time.NewTimer(writeTime)
			select {
			case e.turn <- struct{}{}:
				timeout.Stop()
			case <-timeout.C:
				return nil, errWaited(key, context.DeadlineExceeded)
			case <-ctx.Done():
				return nil, errWaited(key, ctx.Err())
			}
		}
		if e.State() == group.Gone { // A newer group may have its key.
			e.turn.end()
			continue
		}
		if err := g.refresh(ctx, e); err != nil {
			e.turn.end()
			return nil, err
		}
		return e, nil
	}
}

func errWaited(key grouping.Group, cause error) error {
	return fmt.Errorf("wait for another push of %s: %w", key, cause)
}

// release gives a group back, and drops it if nothing is left of it.
func (g *Gateway) release(e *entry) {
	if e.Empty() {
		g.drop(e)
	}
	e.turn.end()
}

// drop removes a held group from the gateway, unless requests are waiting for it. Its list stays.
func (g *Gateway) drop(e *entry) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if e.State() != group.Gone && e.queue.close() {
		e.Close()
		delete(g.mu.groups, e.Key)
		delete(g.mu.contested, e)
	}
}
