package deletions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// interval is how long after an error a deletion is tried again, and how often the leader checks whether deletions can be removed
// from the list.
const interval = time.Second

// Deleter carries out deletions on this node.
type Deleter struct {
	opts Options
	// fetching is locked for reading while samples are fetched from other nodes or imported, and for writing during a deletion.
	fetching  sync.RWMutex
	published uint64 // belongs to Run
	// starting is set if CatchUp has failed, until Run has made up for that. Nothing is copied to the node meanwhile.
	starting bool
	history  *history // nil without Options.Replay
}

// New returns a Deleter.
func New(opts Options) (*Deleter, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}

	d := &Deleter{opts: opts}
	if opts.Replay != nil {
		d.serveHistory()
	}
	return d, nil
}

// Delete has all nodes carry out a deletion, and returns when the living ones have, or have finished a cleanup. The
// number of d is ignored.
func (d *Deleter) Delete(ctx context.Context, deletion Deletion) error {
	if !deletion.isCleanup() {
		if deletion.Maxt = min(deletion.Maxt, d.opts.Clock.Now().UnixMilli()); deletion.Mint > deletion.Maxt {
			return nil
		}
	}
	number, err := d.Submit(ctx, deletion)
	if err != nil {
		return err
	}

	progress := d.done
	if deletion.isCleanup() {
		progress = d.finished
	}
	for {
		changed := d.opts.Cluster.Changed()
		done := progress()
		behind := d.behind(number, func(id placement.NodeID) uint64 {
			if d.opts.Excused != nil && d.opts.Excused(id) {
				return number
			}
			return done(id)
		})
		if len(behind) == 0 {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("the deletion is committed, but these nodes have not carried it out yet: %s: %w", strings.Join(behind, ", "), context.Cause(ctx))
		}
	}
}

// Submit adds a deletion to the list as it is, and returns its number without waiting for any node.
func (d *Deleter) Submit(ctx context.Context, deletion Deletion) (uint64, error) {
	command, err := Add(deletion)
	if err != nil {
		return 0, err
	}
	answer, err := d.opts.Cluster.Propose(ctx, Name, command)
	if err != nil {
		return 0, fmt.Errorf("commit the deletion: %w", err)
	}
	return Number(answer)
}

// behind returns the names of the living nodes that have not carried out a deletion.
func (d *Deleter) behind(number uint64, done func(placement.NodeID) uint64) (names []string) {
	for _, n := range d.opts.Cluster.Placement().Nodes {
		if done(n.ID) < number && d.opts.Cluster.Alive(n.ID) {
			names = append(names, n.Name)
		}
	}
	return names
}

// done returns a function that returns the number of the last deletion that a node has carried out.
func (d *Deleter) done() func(placement.NodeID) uint64 {
	published, own := d.opts.Cluster.Deleted(), d.opts.Replica.Done()
	return func(id placement.NodeID) uint64 {
		if id == d.opts.Self {
			return own
		}
		return published[id]
	}
}

// UpToDate reports whether a node has carried out the same deletions as this one.
func (d *Deleter) UpToDate(id placement.NodeID) bool { return d.done()(id) == d.opts.Replica.Done() }

// Gaps returns what must not be read of nodes that are behind.
func (d *Deleter) Gaps(p *placement.Placement) []placement.Gap {
	pending, forgotten, _ := d.opts.State.Pending()
	known := forgotten + uint64(len(pending))
	for _, number := range d.opts.Cluster.Deleted() {
		if number > known { // This node has yet to learn of a deletion.
			pending = append(slices.Clip(pending), Everything(known+1))
			break
		}
	}

	// The times of deletions that have left the list are not known. A node that was rolled back has their samples again.
	done := d.done()
	if slices.ContainsFunc(p.Nodes, func(n placement.Node) bool { return done(n.ID) < forgotten && d.opts.Cluster.Alive(n.ID) }) {
		pending = append(slices.Clip(pending), Everything(forgotten))
	}
	if len(pending) == 0 {
		return nil
	}
	return Behind(p, pending, done, d.opts.Cluster.Alive)
}

var errBehind = errors.New("a node has not carried out a deletion yet")

// Last returns the number of the last deletion that this node knows of: from the list, or because it or a living node has
// carried it out.
func (d *Deleter) Last() uint64 {
	pending, forgotten, _ := d.opts.State.Pending()
	last := max(forgotten+uint64(len(pending)), d.opts.Replica.Done())
	for id, number := range d.opts.Cluster.Deleted() {
		if number > last && id != d.opts.Self && d.opts.Cluster.Alive(id) {
			last = number
		}
	}
	return last
}

// UnderWay reports whether a living node has yet to carry out a deletion that this node knows of.
func (d *Deleter) UnderWay() bool { return len(d.behind(d.Last(), d.done())) > 0 }

// IsBehind reports whether a node, which may be this one, has yet to carry out a deletion that this node knows of.
func (d *Deleter) IsBehind(id placement.NodeID) bool { return d.done()(id) < d.Last() }

// After waits until this node has carried out a deletion and all others that it knows of. Then it calls store with the number
// of the last one, and carries out no further deletion until store returns. ctx limits only the wait.
func (d *Deleter) After(ctx context.Context, number uint64, store func(last uint64) error) error {
	for {
		changed := d.opts.Cluster.Changed()
		if number = max(number, d.Last()); d.opts.Replica.Done() >= number {
			break
		}
		select {
		case <-changed: // This node publishes each deletion that it has carried out.
		case <-ctx.Done():
			return fmt.Errorf("the node has not carried out deletion %d yet: %w", number, context.Cause(ctx))
		}
	}
	d.fetching.RLock()
	defer d.fetching.RUnlock()
	return store(d.opts.Replica.Done())
}

// Fetch calls fetch, which copies samples from another node, or from any if the ID is zero. It returns an error instead if such a
// node is behind this one, since it still has deleted samples. It also does if this node is behind, since it would later delete
// samples that were imported after the deletion.
func (d *Deleter) Fetch(from placement.NodeID, fetch func() error) error {
	d.fetching.RLock()
	defer d.fetching.RUnlock()
	own := d.opts.Replica.Done()
	if own < d.Last() {
		return errBehind
	}
	if from == (placement.NodeID{}) {
		if len(d.behind(own, d.done())) > 0 {
			return errBehind
		}
	} else if d.done()(from) < own {
		return errBehind
	}
	return fetch()
}

// Announce publishes this node's progress. It must be called before the node joins its cluster: the others remember a higher
// number if it was rolled back, and would copy deleted samples from it.
func (d *Deleter) Announce() error {
	if d.opts.Cleanups != nil { // Otherwise the next number would stand for its cleanups too.
		if err := d.opts.Cleanups.Publish(0); err != nil {
			return err
		}
	}
	return d.opts.Cluster.PublishDeleted(d.opts.Replica.Done())
}

// Run carries out deletions until ctx ends.
func (d *Deleter) Run(ctx context.Context) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()

	// Until its progress is published, others take this node for one that finishes a cleanup when it carries it out.
	cleaner := cleaner{opts: &d.opts}
	cleaner.advance(ctx, nil, 0)
	defer cleaner.wait()

	for {
		pending, forgotten, changed := d.opts.State.Pending()
		if len(pending) > 0 {
			d.opts.GapsChanged() // Other nodes may have been faster.
		}
		if err := d.carryOut(ctx, pending, forgotten); err != nil && ctx.Err() == nil && !errors.Is(err, context.Canceled) {
			d.opts.Logger.Error("Could not carry out a deletion on this node; retrying", "err", err)
		}
		cleaner.advance(ctx, pending, forgotten)
		if len(pending) > 0 {
			d.opts.GapsChanged()
			d.forget(ctx, pending, forgotten)
		}
		select {
		case <-changed:
		case <-tick.C:
		case err := <-cleaner.result:
			cleaner.end(err)
		case <-ctx.Done():
			return nil
		}
	}
}

func (d *Deleter) carryOut(ctx context.Context, pending []Deletion, forgotten uint64) error {
	if d.opts.Replica.Done() < forgotten {
		if err := d.advanceTo(ctx, forgotten, d.starting); err != nil {
			return err
		}
	}
	d.starting = false

	for _, next := range pending {
		if next.Number <= d.opts.Replica.Done() {
			continue
		}
		if err := d.carryOutOne(ctx, next); err != nil {
			return fmt.Errorf("deletion %d: %w", next.Number, err)
		}
	}

	// Once the number is published, the deletions may leave the list. But a history that can't be saved must not hold them up.
	unsaved := d.remember(pending)
	if done := d.opts.Replica.Done(); done != d.published {
		if err := d.opts.Cluster.PublishDeleted(done); err != nil {
			return err
		}
		d.published = done
	}
	return unsaved
}

func (d *Deleter) carryOutOne(ctx context.Context, deletion Deletion) error {
	if !deletion.isCleanup() {
		d.fetching.Lock()
		defer d.fetching.Unlock()
	}
	return d.opts.Replica.Delete(ctx, deletion)
}

// forget removes the deletions from the list that all nodes have carried out, if this node is the leader.
func (d *Deleter) forget(ctx context.Context, pending []Deletion, forgotten uint64) {
	p := d.opts.Cluster.Placement()
	leader, known := d.opts.Cluster.Leader()
	if p == nil || !known || leader != d.opts.Self {
		return
	}
	settled := forgettable(p, pending, d.finished())
	if settled <= forgotten {
		return
	}
	command, err := Forget(settled)
	if err == nil {
		_, err = d.opts.Cluster.Propose(ctx, Name, command)
	}
	if err != nil && ctx.Err() == nil {
		d.opts.Logger.Warn("Could not clean up completed deletions; retrying", "err", err)
	}
}

// CatchUp drops samples that may have been deleted while this node was down, if the list no longer has all deletions since. It
// must be called at the start, before anything is copied to this node.
func (d *Deleter) CatchUp(ctx context.Context) {
	if _, forgotten, _ := d.opts.State.Pending(); d.opts.Replica.Done() < forgotten {
		if err := d.advanceTo(ctx, forgotten, true); err != nil && !errors.Is(err, context.Canceled) {
			d.starting = true
			d.opts.Logger.Error("Could not drop data that may have been deleted while this node was down; retrying", "err", err)
		}
	}
}

// advanceTo brings this node up to the last deletion that has left the list.
func (d *Deleter) advanceTo(ctx context.Context, forgotten uint64, starting bool) (err error) {
	p := d.opts.Cluster.Placement()
	if p == nil {
		return nil // Deletions come after the first placement.
	}

	// A starting node without complete replicas drops all its samples anyway.
	replayed := false
	if replicas, filling := p.Holding(d.opts.Self); !starting || replicas > filling {
		replayed, err = d.replay(ctx, forgotten)
		if err != nil {
			return err
		}
	}

	return d.opts.Replica.Drop(ctx, forgotten, func(onDisk *series.ShardSet) *series.ShardSet {
		drop := superseded(d.opts.Cluster.Placement(), d.opts.Self, onDisk, starting)
		if kept := onDisk.Len() - drop.Len(); kept > 0 && !replayed {
			d.opts.Logger.Warn("This node missed deletions that the cluster no longer has on record; deleted samples may reappear", "shards", kept)
		}
		return drop
	})
}

// superseded returns the shards on disk of which other nodes have the samples without the deleted ones: those that the node has no
// replica of and, while it starts, those that have yet to be copied to it.
func superseded(p *placement.Placement, self placement.NodeID, onDisk *series.ShardSet, starting bool) *series.ShardSet {
	drop := &series.ShardSet{Bits: onDisk.Bits}
	for shard := range onDisk.All() {
		if !slices.ContainsFunc(p.Overlapping(shard, onDisk.Bits), func(s series.Shard) bool {
			_, filling := p.Replicas(s)
			return p.Holds(s, self) && !(starting && filling != nil && filling.Node == self)
		}) {
			drop.Add(shard)
		}
	}
	return drop
}
