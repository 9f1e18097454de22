package push

import (
	"bytes"
	"context"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/expose"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/ingest/share/lists"
)

// The intervals of a PortTarget.
const (
	TargetInterval = targetInterval
	TargetExpiry   = targetExpiry
)

// NeverPack keeps groups open from now on.
func (g *Gateway) NeverPack() { g.groupOpts.NeverPack = true }

// WithCatchUp returns the options of a node whose copy of the lists may be behind.
func (o Options) WithCatchUp(catchUp func(context.Context) error) Options {
	o.catchUp = catchUp
	return o
}

// WithCommittedLists returns the options of a node whose changes are compared with these lists, as Raft does it.
func (o Options) WithCommittedLists(committed grouping.Lists) Options {
	o.replace = func(ctx context.Context, g grouping.Group, list []byte, old uint64) error {
		if lists.Checksum(committed.Get(g)) != old {
			return lists.ErrChanged
		}
		return committed.Put(ctx, g, list)
	}
	return o
}

// PackedGroups returns the number of packed groups. No request may be in progress.
func (g *Gateway) PackedGroups() (n int) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	for _, one := range g.mu.groups {
		if one.turn.try() {
			if one.State() == group.Packed {
				n++
			}
			one.turn.end()
		}
	}
	return n
}

// WithOtherNodes returns the options of a node whose peers have these texts.
func (o Options) WithOtherNodes(texts ...string) Options {
	o.otherParts = func(ctx context.Context, _ Listing) (parts []*expose.Spool, _ error) {
		for _, text := range texts {
			part := expose.NewSpool(taker(ctx))
			if _, err := part.Write([]byte(text)); err != nil {
				return nil, err
			}
			parts = append(parts, part)
		}
		return parts, nil
	}
	return o
}

// Part returns what this node sends to another for a listing.
func (g *Gateway) Part(ctx context.Context, listing Listing) ([]byte, error) {
	var part bytes.Buffer
	err := g.writePart(ctx, &part, listing)
	return part.Bytes(), err
}
