package losses

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/repair"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// tailReach is the time range of the samples at the end of the WAL, except for late samples.
	tailReach = 24 * time.Hour
	// clockSlack is a correction of the time that is too small to matter.
	clockSlack = time.Second
	// startTimeout is how long a start waits for witnesses that are alive but do not respond.
	startTimeout = 2 * time.Second
)

// Detector detects the losses of this node, and is a witness of its peers.
type Detector struct {
	opts    Options
	metrics metrics
	opened  time.Time

	unsaved  chan struct{} // receives when the record has changed
	verified chan struct{} // closed once the witnesses have responded
	waited   atomic.Bool   // Wait has returned
	lostTo   atomic.Int64  // the end of the gap that this process has opened for a loss; 0 if there is none

	mu struct {
		sync.Mutex
		record
	}
}

// Open opens a gap for what the storage has found to be lost. It must be called before the node joins its cluster.
func Open(opts Options) (*Detector, error) {
	d := &Detector{
		opts: opts, metrics: newMetrics(opts.Registerer), opened: time.Now(),
		unsaved: make(chan struct{}, 1), verified: make(chan struct{}),
	}
	d.mu.record = d.load()
	opts.Peers.Handle(rpc.Method{Name: stampMethod, MaxMessage: maxMessageBytes}, rpc.Unary(d.serveStamp))

	if opts.IsNew { // No other node knows it, or has relied on its samples.
		close(d.verified)
		return d, opts.Store.ForgetLoss()
	}

	// The file of repair may have been the only record of a loss.
	if opts.Repairer.GapsUnknown() {
		if err := d.lackAllUntil(d.startedAt()); err != nil {
			opts.Logger.Error("Could not save a gap of this node", "err", err)
		}
	}

	// The storage can't tell a new store from one that an earlier release has lost together with its WAL.
	loss := opts.Store.Loss()
	if opts.Store.Created() {
		loss = integrity.StoreMissing
	}

	if loss == integrity.SnapshotRestored && opts.Peers.Placement() == nil { // It brings the snapshot into a new cluster.
		return d, nil
	}

	// After an error the gap is in memory, and the storage reports the loss again at the next start, except for a snapshot.
	err := d.adoptVerdict(loss)
	if err != nil && loss == integrity.SnapshotRestored {
		return nil, fmt.Errorf("schedule the repair of an incomplete snapshot: %w", err)
	}
	if err != nil {
		opts.Logger.Error("Could not save a gap of this node", "err", err)
	}
	return d, nil
}

// adoptVerdict opens the gaps for a verdict of the storage.
func (d *Detector) adoptVerdict(loss integrity.Loss) error {
	switch loss {
	case integrity.NoLoss:
		return nil
	case integrity.TornTail:
		// This happens on all nodes if they lose power together, so the samples that this one has acknowledged still count as stored.
		reach := tailReach.Milliseconds()
		return d.opts.Repairer.Lacks(repair.Gap{From: max(d.opts.LastRun, math.MinInt64+reach) - reach, To: d.startedAt()})
	case integrity.UnsyncedTail: // Likewise, but acknowledged samples of any age may be missing.
		return d.opts.Repairer.Lacks(repair.Gap{From: math.MinInt64, To: d.startedAt() + d.opts.MaxAhead.Milliseconds()})
	}

	if err := d.openGaps(loss.String()); err != nil {
		return err
	}
	d.reincarnate(0, loss == integrity.SnapshotRestored)
	if err := d.save(); err != nil {
		return err
	}
	return d.opts.Store.ForgetLoss()
}

// replaceCorruptWAL flushes the head, which truncates the WAL. Otherwise each start until the next flush would take the same
// corrupt records for a new loss.
func (d *Detector) replaceCorruptWAL(ctx context.Context) {
	if d.opts.Store.Loss() != integrity.WALCorrupt {
		return
	}
	err := d.opts.Store.Flush(ctx)
	if err != nil && ctx.Err() == nil {
		d.opts.Logger.Warn("Could not replace the corrupt write-ahead log; the next flush does that", "err", err)
	}
}

// verify compares the stamp that a witness remembers with the storage. If it returns nil, the stamp may be replaced.
func (d *Detector) verify(remembered stamp) error {
	if remembered.Life == 0 || d.opts.Store.Knows(changes.Stamp{Life: remembered.Life, Count: remembered.Count}) {
		return nil
	}
	defer d.opts.GapsChanged()

	if remembered.Incarnation >= d.incarnation() {
		if err := d.openGaps("the data directory is older than another node remembers it"); err != nil {
			return err
		}
		d.reincarnate(remembered.Incarnation, false)
	}

	// This applies to earlier incarnations too: the first witness to respond may be the one that was down while hints were stored.
	var hinted []placement.NodeID
	for _, node := range remembered.Hinted {
		if id, ok := placedNode(d.opts.Peers.Placement(), node); ok {
			hinted = append(hinted, id)
		}
	}
	if len(hinted) == 0 {
		return nil
	}
	return d.opts.Hints.Lose(hinted, math.MinInt64, d.startedAt()+d.opts.MaxAhead.Milliseconds())
}

// openGaps records that this node has lost samples. These may be late or imported ones, so they can be of any age.
func (d *Detector) openGaps(cause string) error {
	d.opts.Logger.Error("This node has lost samples; queries read other replicas until it is repaired", "cause", cause)
	return d.lackAllUntil(d.startedAt())
}

func (d *Detector) lackAllUntil(started int64) error {
	d.lostTo.Store(started)

	// Few samples are from the future. If this replica did not count there, current queries would fail beside a dead node.
	return errors.Join(
		d.opts.Repairer.Lacks(repair.Gap{From: math.MinInt64, To: started, Forgot: true}),
		d.opts.Repairer.Lacks(repair.Gap{From: started + 1, To: started + 1 + d.opts.MaxAhead.Milliseconds()}),
	)
}

// startedAt returns the start of this process by the cluster's time, in Unix ms.
func (d *Detector) startedAt() int64 { return d.opts.Now().Add(-time.Since(d.opened)).UnixMilli() }

func (d *Detector) incarnation() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.Incarnation
}

// reincarnate begins an incarnation after the given one. The time sets it apart from those that a rollback has erased.
func (d *Detector) reincarnate(after int64, restoring bool) {
	d.metrics.losses.Inc()
	started := d.startedAt()

	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.Incarnation = max(d.mu.Incarnation+1, after+1, started)
	d.mu.Restoring = restoring
	signal(d.unsaved)
}

// Restoring reports whether the gaps of this node come from a snapshot. If no replica has the later samples, then the operator has
// rolled back the cluster on purpose.
func (d *Detector) Restoring() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.Restoring
}

// endRestore clears Restoring once nothing is left to repair.
func (d *Detector) endRestore() {
	if !d.Restoring() || d.opts.Repairer.Backlog().Gaps > 0 {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.Restoring = false
	signal(d.unsaved)
}

// Wait gives the living witnesses a moment to respond, so that the first queries need not avoid this node. It must be called
// once the node knows the cluster's time, and before repair begins.
func (d *Detector) Wait(ctx context.Context) {
	defer d.waited.Store(true)

	// A gap ends too early if it was opened by a clock that is behind, as that of a restored machine may be.
	if end := d.lostTo.Load(); end != 0 && d.startedAt() > end+clockSlack.Milliseconds() {
		if err := d.lackAllUntil(d.startedAt()); err != nil {
			d.opts.Logger.Error("Could not save a gap of this node", "err", err)
		}
	}

	if !d.Verifying() {
		return
	}

	select {
	case <-d.verified:
	case <-time.After(startTimeout):
	case <-ctx.Done():
	}
}

// Verifying reports whether this node is waiting for the response of a living witness.
func (d *Detector) Verifying() bool {
	return !d.isVerified() && slices.ContainsFunc(d.witnesses(), d.opts.Peers.Alive)
}

func (d *Detector) isVerified() bool {
	select {
	case <-d.verified:
		return true
	default:
		return false
	}
}

// witnesses returns the nodes that share shards with this one.
func (d *Detector) witnesses() []placement.NodeID {
	p := d.opts.Peers.Placement()
	if p == nil {
		return nil
	}
	return p.Peers(d.opts.Peers.Self())
}

// Gaps returns a gap over all time until the witnesses have responded. It need not be published, since a node refuses the queries
// of others for its own gaps.
func (d *Detector) Gaps() []placement.Gap {
	mayEndEarly := d.lostTo.Load() != 0 && !d.waited.Load() // See Wait.
	if d.isVerified() && !mayEndEarly || len(d.witnesses()) == 0 {
		return nil
	}

	// The witnesses may stay down, and queries of history must not fail for so long.
	kind := placement.LostAcknowledged
	if d.waited.Load() {
		kind = placement.Unconfirmed
	}
	return []placement.Gap{{Node: d.opts.Peers.Self(), Span: series.Always(), Kind: kind}}
}
