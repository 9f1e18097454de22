package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// interval is how often a delivery is attempted.
const interval = time.Second

// Destination is how frames get to a peer.
type Destination struct {
	// Ready reports whether the peer can be sent frames now.
	Ready func() bool
	// Refs appends to dst the present reference of each label set, or 0 if there is no memory for a new series.
	Refs func(ctx context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error)
	// Send sends a frame with such references, and calls done when the peer has stored it or is unavailable. If it returns an
	// error, done is not called.
	Send func(f *frame.Frame, done func([]frame.Rejected, error)) error
}

// Run delivers a peer's frames whenever it is ready, until ctx ends.
func (o *Outbox) Run(ctx context.Context, peer placement.NodeID, to Destination) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !to.Ready() {
			continue
		}
		if err := o.Deliver(ctx, peer, to.take); err != nil && ctx.Err() == nil {
			o.opts.Logger.Debug("Could not deliver all samples buffered for a node; retrying", "node", peer, "err", err)
		}
	}
}

// take sends a buffered frame, and returns when the peer has stored it.
func (d Destination) take(ctx context.Context, f *frame.Frame, labels Labels) error {
	if err := d.renumber(ctx, f, labels); err != nil {
		return err
	}
	stored := make(chan error, 1)
	if err := d.Send(f, func(_ []frame.Rejected, err error) { stored <- err }); err != nil {
		return err
	}
	select {
	case err := <-stored:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

var errNoRoom = errors.New("no memory for a new series; retrying")

// renumber replaces the references of a frame, which are those of its segment, by the present ones.
func (d Destination) renumber(ctx context.Context, f *frame.Frame, labels Labels) error {
	place := map[series.Ref]int{}
	var sets []series.Labels
	meet := func(ref series.Ref) {
		if _, ok := place[ref]; !ok {
			place[ref] = len(sets)
			sets = append(sets, labels(ref))
		}
	}
	for _, ref := range f.Refs {
		meet(ref)
	}
	for i := range f.Histograms {
		meet(f.Histograms[i].Ref)
	}
	for i := range f.Exemplars {
		meet(f.Exemplars[i].Ref)
	}
	present, err := d.Refs(ctx, nil, sets)
	if err != nil {
		return fmt.Errorf("look up series: %w", err)
	}
	if slices.Contains(present, 0) {
		return errNoRoom
	}
	for i, ref := range f.Refs {
		f.Refs[i] = present[place[ref]]
	}
	for i := range f.Histograms {
		f.Histograms[i].Ref = present[place[f.Histograms[i].Ref]]
	}
	for i := range f.Exemplars {
		f.Exemplars[i].Ref = present[place[f.Exemplars[i].Ref]]
	}
	return nil
}
