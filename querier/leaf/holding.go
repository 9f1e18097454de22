package leaf

import (
	"context"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Holds returns nil if a node has all samples of the selected shards and times, by a placement of the plan's epoch or a
// later one. Otherwise it returns a *Failure that is Stale or names what the node Lacks. It may wait a little for a
// newer placement.
type Holds func(ctx context.Context, by Planned, sel *series.Selector) error

// Holding returns a Node that rejects requests for shards and times of which it lacks samples, whatever else it has of
// them.
func Holding(n Node, holds Holds) Node { return &holding{Node: n, holds: holds} }

type holding struct {
	Node
	holds Holds
}

func (h *holding) check(ctx context.Context, sel series.Selector) error {
	return h.holds(ctx, PlannedOf(ctx), &sel)
}

// Select is the node's Select.
func (h *holding) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	if err := h.check(ctx, sel); err != nil {
		return nil, err
	}
	return h.Node.Select(ctx, sel)
}

// Partial is the node's Partial.
func (h *holding) Partial(ctx context.Context, sel series.Selector, req Request) (*Partial, error) {
	if err := h.check(ctx, sel); err != nil {
		return nil, err
	}
	part, err := h.Node.Partial(ctx, sel, req)
	if err == nil && part.batched {
		err = h.check(ctx, sel) // The node may have given up a shard before its batch was selected.
	}
	if err != nil {
		return nil, err
	}
	return part, nil
}

// LabelNames is the node's LabelNames.
func (h *holding) LabelNames(ctx context.Context, sel series.Selector) ([]string, error) {
	if err := h.check(ctx, sel); err != nil {
		return nil, err
	}
	return h.Node.LabelNames(ctx, sel)
}

// LabelValues is the node's LabelValues.
func (h *holding) LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error) {
	if err := h.check(ctx, sel); err != nil {
		return nil, err
	}
	return h.Node.LabelValues(ctx, name, sel)
}

// Exemplars is the node's Exemplars.
func (h *holding) Exemplars(ctx context.Context, sel series.Selector, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error) {
	if err := h.check(ctx, sel); err != nil {
		return nil, err
	}
	return h.Node.Exemplars(ctx, sel, ms...)
}

// Cardinality is the node's Cardinality.
func (h *holding) Cardinality(ctx context.Context, sel series.Selector) (*cardinality.Counts, error) {
	if err := h.check(ctx, sel); err != nil {
		return nil, err
	}
	return h.Node.Cardinality(ctx, sel)
}

// Changes is the node's Changes, if it tracks them.
func (h *holding) Changes(ctx context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	return ChangesOf(ctx, h.Node, since)
}

// Writes is the node's Writes, if it tracks them.
func (h *holding) Writes(ctx context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	return WritesOf(ctx, h.Node, since)
}

// History is the node's History, if it tracks it.
func (h *holding) History(ctx context.Context, since changes.Stamp) (changes.History, error) {
	return HistoryOf(ctx, h.Node, since)
}
