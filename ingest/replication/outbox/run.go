package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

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
	// error, done is not called. f is reused when Send returns.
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
		w := window{to: to, delivered: o.metrics.delivered}
		if err := o.deliver(ctx, peer, w.send, w.settle); err != nil && ctx.Err() == nil {
			o.opts.Logger.Debug("Could not deliver all samples buffered for a node; retrying", "node", peer, "err", err)
		}
	}
}

// A delivery has up to this many frames and samples in flight, and always one frame. With only one, it would wait for a sync
// of the peer after each, and could be slower than the writes that the peer has missed. With many more, it would delay current
// writes, which share the stream.
const maxFramesInFlight, maxSamplesInFlight = 32, 32_000

// window has the frames of one attempt at a delivery that the peer has not answered yet, the oldest first.
type window struct {
	to        Destination
	delivered prometheus.Counter
	pending   []pendingFrame
	samples   int
}

type pendingFrame struct {
	samples int
	stored  chan error
}

var errSeriesRemoved = errors.New("a series was removed while its samples were delivered; retrying")

// done takes the result of the frame. Rejections are final, except for a reference that has become invalid since renumber:
// the peer lacks that sample, and the next attempt gets a new reference.
func (p pendingFrame) done(rejected []frame.Rejected, err error) {
	if err == nil && slices.ContainsFunc(rejected, func(r frame.Rejected) bool { return r.Reason == frame.UnknownRef }) {
		err = errSeriesRemoved
	}
	p.stored <- err
}

// send sends a buffered frame as soon as there is room for it. The error may be that of an earlier frame.
func (w *window) send(ctx context.Context, f *frame.Frame, labels Labels) error {
	for len(w.pending) >= maxFramesInFlight || len(w.pending) > 0 && w.samples+f.Samples() > maxSamplesInFlight {
		if err := w.awaitOldest(ctx); err != nil {
			return err
		}
	}
	if err := w.to.renumber(ctx, f, labels); err != nil {
		return err
	}
	p := pendingFrame{f.Samples(), make(chan error, 1)}
	if err := w.to.Send(f, p.done); err != nil {
		return err
	}
	w.pending, w.samples = append(w.pending, p), w.samples+p.samples
	return nil
}

// settle returns when the peer has stored all frames.
func (w *window) settle(ctx context.Context) error {
	for len(w.pending) > 0 {
		if err := w.awaitOldest(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (w *window) awaitOldest(ctx context.Context) error {
	oldest := w.pending[0]
	w.pending, w.samples = w.pending[1:], w.samples-oldest.samples
	select {
	case err := <-oldest.stored:
		if err == nil {
			w.delivered.Add(float64(oldest.samples))
		}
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
