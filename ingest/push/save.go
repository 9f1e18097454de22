package push

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
)

const (
	// catchUpInterval is how long this node's copy of the lists counts as current after it has caught up.
	catchUpInterval = time.Second
	// earlyCatchUpTimeout is how long a push waits for the lists before it is known to need them.
	earlyCatchUpTimeout = 500 * time.Millisecond
)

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
	if err := g.checkList(ctx, e); err != nil {
		return err
	}
	if err := g.putList(ctx, e.Key, list); err != nil {
		return err
	}
	e.listSum = checksum(list)
	return nil
}

// checkList outdates a held group, and returns errListChanged, if its saved list is not the one that it knows.
func (g *Gateway) checkList(ctx context.Context, e *entry) error {
	if g.opts.catchUp == nil {
		return nil
	}
	known := func() bool { return e.State() == group.Listed || checksum(g.opts.Lists.Get(e.Key)) == e.listSum }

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
	return nil
}

// noticeOtherList makes a held group load a list that another node has saved, before a push that is likely to change the list. To find
// that out only when it is saved would fail the push. Without a quorum the push goes on, since it may leave the list as it is.
func (g *Gateway) noticeOtherList(ctx context.Context, e *entry) {
	if last := g.noQuorum.Load(); g.opts.catchUp == nil || last != nil && time.Since(*last) < writeTime {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, earlyCatchUpTimeout)
	defer cancel()
	if err := g.checkList(ctx, e); err != nil && !errors.Is(err, errListChanged) {
		g.noQuorum.Store(new(time.Now()))
	}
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
