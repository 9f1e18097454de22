package push

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/push/groups"
)

// catchUpInterval is how long this node's copy of the lists counts as current after it has caught up.
const catchUpInterval = time.Second

var errListChanged = errors.New("another node has changed the series of this group")

func checksum(list []byte) uint64 {
	if len(list) == 0 {
		return 0
	}
	return xxhash.Sum64(list)
}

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

// replaceList saves the list of a held group, unless the saved one is not the one that the group knows. That happens after a restart
// or a partition, when this node can already write but has not read all changes. The series that the group lacks would otherwise be
// neither repeated nor ended.
func (g *Gateway) replaceList(ctx context.Context, e *entry, list []byte) error {
	if g.opts.catchUp != nil {
		known := func() bool { return checksum(g.opts.Lists.Get(e.Key)) == e.listSum }

		// This node's own last write may not have come back yet either.
		if last := g.caughtUp.Load(); last == nil || time.Since(*last) >= catchUpInterval || !known() {
			began := time.Now()
			if err := g.opts.catchUp(ctx); err != nil {
				return fmt.Errorf("keep the list of the series of %s: %w", e.Key, err)
			}
			g.caughtUp.Store(&began)
		}
		if !known() {
			e.Outdate()
			return errListChanged
		}
	}

	if err := g.putList(ctx, e.Key, list); err != nil {
		return err
	}
	e.listSum = checksum(list)
	return nil
}

func (g *Gateway) putList(ctx context.Context, key groups.Group, list []byte) error {
	err := g.opts.Lists.Put(ctx, key, list)
	if errors.Is(err, groups.ErrFull) {
		g.metrics.refused[tooManyBytes].Inc()
		return &ingest.Error{Reason: ingest.TooManyPushGroups, Err: err}
	}
	if err != nil {
		return fmt.Errorf("keep the list of the series of %s: %w", key, err)
	}
	return nil
}
