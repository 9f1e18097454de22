package push

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/ingest/share/lists"
)

const (
	// catchUpInterval is how long this node's copy of the lists counts as current after it has caught up.
	catchUpInterval = time.Second
	// earlyCatchUpTimeout is how long a push waits for the lists before it is known to need them.
	earlyCatchUpTimeout = 500 * time.Millisecond
)

// saveList saves the list of a held group if it has changed.
func (g *Gateway) saveList(ctx context.Context, e *entry) error {
	if !e.Unsaved() {
		return nil
	}
	if err := g.replaceList(ctx, e, e.List()); err != nil {
		return err
	}
	e.Saved()
	return nil
}

// replaceList saves the list of a held group, unless the saved one is not the one that the group knows. That happens while the group
// moves, and after a restart or a partition, when this node can already write but has not read all changes. The series that the group
// lacks would otherwise be neither repeated nor ended.
func (g *Gateway) replaceList(ctx context.Context, e *entry, list []byte) error {
	err := g.compareAndPut(ctx, e, list)
	if errors.Is(err, lists.ErrChanged) {
		e.Outdate()
		_ = g.catchUp(ctx) // If the next load reads an old list, the next change fails too.
		return err
	}
	if err == nil {
		e.listSum = lists.Checksum(list)
	}
	if len(list) == 0 {
		g.removed.Store(new(time.Now()))
	}
	return g.explainListError(e.Key, err)
}

func (g *Gateway) compareAndPut(ctx context.Context, e *entry, list []byte) error {
	if g.opts.replace != nil {
		return g.opts.replace(ctx, e.Key, list, e.listSum)
	}
	return g.opts.Lists.Put(ctx, e.Key, list)
}

// knowsList reports whether this node's copy has the list that a held group knows.
func (g *Gateway) knowsList(e *entry) bool {
	return lists.Checksum(g.opts.Lists.Get(e.Key)) == e.listSum
}

func (g *Gateway) catchUp(ctx context.Context) error {
	began := time.Now()
	err := g.opts.catchUp(ctx)
	if err == nil {
		g.caughtUp.Store(&began)
	}
	return err
}

// isCaughtUp reports whether this node's copy of the lists counts as current for a held group. If that was just created from a
// list, this node may have deleted it a moment before.
func (g *Gateway) isCaughtUp(e *entry) bool {
	last, removed := g.caughtUp.Load(), g.removed.Load()
	if last == nil || time.Since(*last) >= catchUpInterval {
		return false
	}
	return e.State() != group.Listed || removed == nil || last.After(*removed)
}

// noticeOtherList makes a held group load a list that another node has saved, before a push that is likely to change the list. To find
// that out only when it is saved would fail the push. Without a quorum the push goes on, since it may leave the list as it is.
func (g *Gateway) noticeOtherList(ctx context.Context, e *entry) {
	if !g.mayCatchUp() {
		return
	}
	differs := func() bool { return e.State() != group.Listed && !g.knowsList(e) }

	// This node's own last write may not have come back yet either.
	if (!g.isCaughtUp(e) || differs()) && !g.tryCatchUp(ctx) {
		return
	}
	if differs() {
		e.Outdate()
	}
}

// mayCatchUp reports whether this node is in a cluster that has not just been found to lack a quorum.
func (g *Gateway) mayCatchUp() bool {
	last := g.noQuorum.Load()
	return g.opts.catchUp != nil && (last == nil || time.Since(*last) >= writeTime)
}

// tryCatchUp is catchUp for a push that can go on without it, and reports whether it has succeeded.
func (g *Gateway) tryCatchUp(ctx context.Context) bool {
	if !g.mayCatchUp() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, earlyCatchUpTimeout)
	defer cancel()
	if g.catchUp(ctx) != nil {
		g.noQuorum.Store(new(time.Now()))
		return false
	}
	return true
}

func (g *Gateway) putList(ctx context.Context, key grouping.Group, list []byte) error {
	return g.explainListError(key, g.opts.Lists.Put(ctx, key, list))
}

// explainListError returns the error for a list that was not saved, or nil. It counts those of the limit.
func (g *Gateway) explainListError(key grouping.Group, err error) error {
	if errors.Is(err, grouping.ErrFull) {
		g.metrics.refused[tooManyBytes].Inc()
		return &ingest.Error{Reason: ingest.TooManyPushGroups, Err: err}
	}
	if err != nil {
		return fmt.Errorf("keep the list of the series of %s: %w", key, err)
	}
	return nil
}
