package router

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Sender sends frames to one other node.
type Sender interface {
	// Send sends f, which has the Router's references; Router.Labels returns their labels. Samples that can't be sent
	// because that returns nil are rejected with UnknownRef. Send must not block. It may set Sender, Seq and Series of f, but
	// must neither keep nor modify f and its columns.
	//
	// An error means that f was not accepted. Otherwise done is called exactly once, from any goroutine, possibly before
	// Send returns: with the samples that the node rejected, which done may keep, or with an error if the node may lack f.
	// done does not wait for I/O.
	Send(f *frame.Frame, done func([]frame.Rejected, error)) error
	// Down reports whether Send would fail because there is no connection to the node.
	Down() bool
	// Slow reports whether the node is so far behind, even with an allowance, that writes should not wait for it.
	Slow(allowance time.Duration) bool
	// Skip is called instead of Send if the node is slow and the write does not need it. It returns the error for the frame.
	Skip() error
}

// Options of a Router. Self, Local and Reach must be given.
type Options struct {
	// Self is the ID of this node.
	Self placement.NodeID
	// Local is the store of this node.
	Local ingest.Store
	// LocalLabels appends to dst the labels of a reference of Local; false if Local has removed the series. It must not wait
	// for the disk. If it is nil, the Router keeps a copy of all labels.
	LocalLabels func(dst series.Labels, ref series.Ref) (series.Labels, bool)
	// Reach returns the Sender for another node, false if it is unreachable.
	Reach func(placement.NodeID) (Sender, bool)
	// Missed is called for each frame that other nodes have acknowledged and that the given node, which may be this one,
	// lacks or may lack. Append returns only after it, and fails if it returns an error. It must not keep f. If it is nil,
	// missed frames are only counted.
	//
	// If labels returns nil, Missed must not buffer the samples of that series. It is then called again without them.
	Missed func(node placement.NodeID, f *frame.Frame, labels func(series.Ref) series.Labels) error
	// Stale reports whether an error of a Sender means that its node rejects writes with a placement as old as the current
	// one; nil means never.
	Stale func(error) bool
	// CatchUp fetches a newer placement from a node, which is then passed to SetPlacement; nil if that happens anyway.
	CatchUp func(ctx context.Context, node placement.NodeID)
	// Patience is how long a write with a quorum waits for the remaining nodes before their frames are passed to Missed;
	// default 1 s.
	Patience time.Duration
	// Allowance returns how much longer than usual other nodes may take, because this one is slow too; nil means no longer.
	Allowance func() time.Duration
	// Unresponsive reports whether a node has stopped sending heartbeats. It is still sent its frames, but a write with a
	// quorum does not wait for it. nil means never.
	Unresponsive func(node placement.NodeID, allowance time.Duration) bool
	// Idle is the time after which an unused series is evicted; default 1 h, as for the cache of raw labels in the Writer.
	// It is counted in whole minutes, and may take a quarter longer.
	Idle time.Duration
	// MaxSeries is the maximum number of series; by default as many as streams can address. Further ones get no reference
	// until others are evicted.
	MaxSeries int
	// Registerer takes the metrics; may be nil.
	Registerer prometheus.Registerer
}

// maxSeries is the maximum of MaxSeries.
const maxSeries = 1 << 28

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Patience == 0 {
		o.Patience = time.Second
	}
	if o.Unresponsive == nil {
		o.Unresponsive = func(placement.NodeID, time.Duration) bool { return false }
	}
	if o.Allowance == nil {
		o.Allowance = func() time.Duration { return 0 }
	}
	if o.Idle == 0 {
		o.Idle = time.Hour
	}
	if o.MaxSeries == 0 {
		o.MaxSeries = maxSeries
	}
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	switch {
	case o.Self == placement.NodeID{}:
		return errors.New("the ID of the own node is missing")
	case o.Local == nil:
		return errors.New("the local store is missing")
	case o.Reach == nil:
		return errors.New("the function that reaches other nodes is missing")
	case o.Patience < 0:
		return fmt.Errorf("patience %s is negative", o.Patience)
	case o.Idle < time.Minute:
		return fmt.Errorf("idle time %s is below a minute", o.Idle)
	case o.MaxSeries < 0 || o.MaxSeries > maxSeries:
		return fmt.Errorf("max series %d is not between 0 and %d", o.MaxSeries, maxSeries)
	}
	return nil
}
