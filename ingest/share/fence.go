package share

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// confirmTimeout is the timeout for the reports of the other nodes.
	confirmTimeout = 2 * time.Second
	// confirmIntervalPerNode times the number of other nodes is the minimum time between two confirmations. So a node makes
	// at most 20 calls a second, in a cluster of any size.
	confirmIntervalPerNode = 50 * time.Millisecond
	// visibleAfter is how long it may take until queries on every node return an acknowledged sample.
	visibleAfter = time.Second
)

// Report is a node's response to another node that wants to confirm its groups.
type Report struct {
	// View is the digest of the nodes that keep groups, as seen by the responding node.
	View uint64
	// Generation changes whenever the node may have written to a group of another node. It starts at a random value.
	Generation uint64
	// Applied is the index of the last Raft entry that the node has applied.
	Applied uint64
}

const reportVersion = 1

// Append appends the encoded report to b: | version u8 = 1 | view u64 | generation u64 | applied u64 | fields of later
// versions |, little endian.
func (r Report) Append(b []byte) []byte {
	b = append(b, reportVersion)
	for _, v := range []uint64{r.View, r.Generation, r.Applied} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return b
}

var errReport = errors.New("the ownership report of a node is corrupt")

// DecodeReport decodes the result of Append. It ignores fields of later versions.
func DecodeReport(b []byte) (Report, error) {
	if len(b) < 1+3*8 || b[0] != reportVersion {
		return Report{}, errReport
	}
	le := binary.LittleEndian
	return Report{View: le.Uint64(b[1:]), Generation: le.Uint64(b[9:]), Applied: le.Uint64(b[17:])}, nil
}

// ErrNoReports is the error of FenceOptions.Ask for a node whose release sends no reports.
var ErrNoReports = errors.New("the node does not support ownership reports")

// FenceOptions are the options of a Fence. All are required.
type FenceOptions struct {
	Self placement.NodeID
	// Keepers returns the nodes that keep groups.
	Keepers func() []Node
	// Witnesses returns the other nodes that must confirm this node's groups: the keepers, and those that are draining.
	Witnesses func() []placement.NodeID
	// Ask requests the report of another node.
	Ask func(context.Context, placement.NodeID) (Report, error)
	// Applied returns the index of the last Raft entry that this node has applied.
	Applied func() uint64
	// IsMajority reports whether a set of nodes would be the larger side of a partition.
	IsMajority func(has func(placement.NodeID) bool) bool
}

// Fence keeps a node from repeating the samples of groups that it may have lost.
//
// Gossip is not enough for that. A node that is frozen or cut off learns late that the others have replaced it, and if
// they take it back soon enough, it never does. Neither is it enough that its writes lack a quorum, since repair spreads
// what one replica has stored. So the node reads the time, asks all witnesses for a Report, and repeats samples only
// up to that time. If each has the same view, and the same generation as before, none has accepted a push for this
// node's groups, and later pushes get later timestamps. If a generation has changed, the node waits until it can read
// whatever the other node wrote, and then reloads its groups.
//
// The nodes that respond must be a majority of the cluster. Otherwise a node that takes itself for the only keeper would
// need nobody's consent.
//
// One node that stays alive but does not confirm must not stop all repeats for good. After Doubt the responses of a
// majority are enough, and groups are reloaded before each repeat.
type Fence struct {
	opts       FenceOptions
	generation atomic.Uint64

	// The remaining fields belong to the goroutine that calls Confirm.
	asked       time.Time
	generations map[placement.NodeID]uint64 // of all witnesses and this node, when they last had the same view
	changed     time.Time                   // when they were found changed; zero once groups were reloaded after that
	applied     uint64                      // the highest index among them at that time
	failing     time.Duration               // time spent on attempts since the last success
}

// NewFence returns a Fence that has not confirmed anything yet.
func NewFence(opts FenceOptions) *Fence {
	f := &Fence{opts: opts}
	f.generation.Store(rand.Uint64())
	return f
}

// Invalidate makes all nodes reload their groups. It must be called before this node's keepers change, and both before
// and after it writes to a group that is not its own.
func (f *Fence) Invalidate() { f.generation.Add(1) }

// Report returns the report of this node.
func (f *Fence) Report() Report {
	return Report{Generation: f.generation.Load(), View: View(f.opts.Keepers()), Applied: f.opts.Applied()}
}

// Confirm reports whether this node may repeat its groups up to the time of the call, and whether it must reload them
// from storage before it uses them again. Only one goroutine at a time may call it.
func (f *Fence) Confirm(ctx context.Context) (ok, reload bool) {
	keepers := f.opts.Keepers()
	if !slices.ContainsFunc(keepers, func(n Node) bool { return n.ID == f.opts.Self }) {
		return true, false // It has no groups.
	}
	witnesses := f.opts.Witnesses()
	interval := confirmIntervalPerNode * time.Duration(len(witnesses))
	if !backoff.Sleep(ctx, time.Until(f.asked.Add(interval))) {
		return false, false
	}
	// A pause of the process between two attempts does not use up the patience.
	waited := min(time.Since(f.asked), interval+2*confirmTimeout)
	f.asked = time.Now()
	reports := f.ask(ctx, witnesses, View(keepers))
	if !f.opts.IsMajority(func(id placement.NodeID) bool { _, responded := reports[id]; return responded }) {
		f.failing = 0
		return false, false
	}
	if ok, reload = f.compare(View(keepers), len(witnesses)+1, reports, time.Now()); ok {
		f.failing = 0
		return true, reload
	}
	if f.failing += waited; f.failing >= Doubt {
		return true, true
	}
	return false, reload
}

// ask returns the reports of the witnesses that respond, and that of this node.
func (f *Fence) ask(ctx context.Context, witnesses []placement.NodeID, view uint64) map[placement.NodeID]Report {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	reports := make(map[placement.NodeID]Report, len(witnesses)+1)
	for _, r := range peers.AskAll(ctx, witnesses, f.opts.Ask) {
		switch {
		case r.Err == nil:
			reports[r.Node] = r.Value
		case errors.Is(r.Err, ErrNoReports): // Its view is known from gossip only.
			reports[r.Node] = Report{View: view}
		}
	}
	reports[f.opts.Self] = f.Report()
	return reports
}

// compare compares reports with those before, and returns the results of Confirm. That many nodes must have the view.
func (f *Fence) compare(view uint64, nodes int, reports map[placement.NodeID]Report, now time.Time) (ok, reload bool) {
	applied := uint64(0)
	generations := make(map[placement.NodeID]uint64, len(reports))
	for id, r := range reports {
		if r.View == view {
			generations[id], applied = r.Generation, max(applied, r.Applied)
		}
	}
	switch {
	case len(generations) < nodes:
		return false, false
	case !maps.Equal(generations, f.generations):
		f.generations, f.changed, f.applied = generations, now, applied
		return false, true
	case f.changed.IsZero():
		return true, false
	case now.Sub(f.changed) < visibleAfter || reports[f.opts.Self].Applied < f.applied:
		return false, false // Samples or series lists that the others wrote may still be missing here.
	}
	f.changed = time.Time{}
	return true, true
}
