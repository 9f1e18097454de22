package merge

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/ingest/push/grouping"
)

// concurrentPuts is the number of lists that are saved concurrently, so that they share a sync or a proposal.
const concurrentPuts = 128

// AdoptGroups adds the pushed groups and series that only the other site has. Their samples must have been merged. Series that
// have ended here do not come back: their last sample is a stale marker, so the gateway drops them when it loads the group.
func (m *Merger) AdoptGroups(ctx context.Context, theirs []catalog.PushedGroup) error {
	if !slices.ContainsFunc(theirs, func(g catalog.PushedGroup) bool { return m.extendedList(g) != nil }) {
		return nil
	}

	adopt := func(ctx context.Context) error {
		puts, ctx := errgroup.WithContext(ctx)
		puts.SetLimit(concurrentPuts)
		for _, g := range theirs {
			puts.Go(func() error { return m.adoptGroup(ctx, g) })
		}
		return puts.Wait()
	}
	if m.opts.Standby {
		return adopt(ctx)
	}
	return m.inTurn(ctx, func() error { return m.duringPause(ctx, adopt) })
}

func (m *Merger) adoptGroup(ctx context.Context, g catalog.PushedGroup) error {
	list := m.extendedList(g)
	if list == nil {
		return nil
	}
	key := grouping.Group(g.Key)
	err := m.opts.Lists.Put(ctx, key, list)
	if errors.Is(err, grouping.ErrFull) {
		m.opts.Logger.Warn("There is no room for a pushed group of the other site; it is not repeated until it is pushed again", "group", key)
		return nil
	}
	if err != nil {
		return fmt.Errorf("adopt the pushed group %s: %w", key, err)
	}
	return nil
}

// extendedList returns this site's list of a group with the series that only the other site has, or nil if there are none.
func (m *Merger) extendedList(g catalog.PushedGroup) []byte {
	theirs, err := grouping.DecodeList(g.List)
	if err != nil {
		return nil // The other site could not repeat it either.
	}
	own, err := grouping.DecodeList(m.opts.Lists.Get(grouping.Group(g.Key)))
	if err != nil {
		return g.List
	}

	// With other target labels, the same pushed series would be repeated twice. Another scope means another user.
	if !bytes.Equal(own.Common, theirs.Common) || !bytes.Equal(own.Scope, theirs.Scope) {
		return nil
	}
	known := slices.Concat(own.Stay, own.Ends)
	slices.Sort(known)
	for _, fp := range theirs.Stay {
		if _, found := slices.BinarySearch(known, fp); !found {
			own.Stay = append(own.Stay, fp)
		}
	}
	if len(own.Stay)+len(own.Ends) == len(known) {
		return nil
	}
	return own.Append(nil)
}
