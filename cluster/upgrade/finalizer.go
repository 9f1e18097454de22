package upgrade

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

const (
	gossipKey     = "upgrade"
	checkInterval = time.Second
	commitTimeout = 10 * time.Second
	// maxStepBytes limits the rollback steps that a node publishes, since gossip has little room.
	maxStepBytes = 8 << 10
)

// ErrNotReady is returned by Finalize while some nodes may run an earlier release.
var ErrNotReady = errors.New("the upgrade can't be finalized yet")

// Cluster is a cluster or a standalone node.
type Cluster interface {
	peers.Peers
	// Version returns the protocol version in force.
	Version() uint8
	// Group returns this node's member of the Raft group.
	Group() *consensus.Group
}

// Options of a Finalizer. All but Protocol, Manual, Nodes and Ping are required.
type Options struct {
	Cluster Cluster
	// Name of the cluster; empty on a standalone node.
	Name string
	// Protocol is the version of this release. Only tests set it, to act as an earlier one.
	Protocol uint8
	// Nodes returns the nodes that must be upgraded; by default only this one.
	Nodes func() []Node
	// Ping returns a function that reports whether a node has just answered a request.
	Ping func(context.Context) func(placement.NodeID) bool
	// Tenure is that of this release on this node.
	Tenure Tenure
	// Manual turns the automatic finalization off, for the whole cluster.
	Manual bool
	// RollbackSteps returns a sentence for each setting of this node that the previous release would treat differently.
	RollbackSteps func() []string

	// Dir is the data directory, in FS, and Cached the version that is saved there.
	Dir    string
	FS     vfs.FS
	Cached protocol.Cached
	Logger *slog.Logger

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// Finalizer finalizes an upgrade, and keeps the cached version up to date.
type Finalizer struct {
	opts    Options
	started time.Time

	saving sync.Mutex // guards cached, and its file
	cached protocol.Cached

	// The remaining fields belong to Run.
	since     time.Time // see announcement
	sawOlder  bool      // At the last check, a node ran an earlier release.
	published []byte
	logged    string
}

// New returns a Finalizer, and announces that this node is upgraded. The node must have joined its cluster.
func New(opts Options) *Finalizer {
	c := opts.Cluster
	opts.Protocol = cmp.Or(opts.Protocol, protocol.Current)
	if opts.Nodes == nil {
		opts.Nodes = func() []Node {
			return []Node{{ID: c.Self(), Name: peers.Name(c, c.Self()), Protocol: opts.Protocol, Alive: true}}
		}
	}
	f := &Finalizer{opts: opts, started: time.Now(), cached: opts.Cached, since: opts.Tenure.Since}
	_ = f.announce() // Run tries again, and logs the error.
	return f
}

func (f *Finalizer) finalized() bool { return f.opts.Cluster.Version() >= f.opts.Protocol }

// Status returns the state of the upgrade.
func (f *Finalizer) Status() Status {
	if f.finalized() {
		return Status{Version: protocol.Release(f.opts.Protocol), Finalized: true}
	}

	s := situation{version: f.opts.Cluster.Version(), target: f.opts.Protocol, nodes: f.opts.Nodes(), started: f.started}
	s.announcements = map[placement.NodeID]announcement{}
	for _, entry := range f.opts.Cluster.Published(gossipKey) {
		var a announcement
		if json.Unmarshal(entry.Value, &a) == nil {
			s.announcements[entry.Node] = a
		}
	}
	return s.status()
}

// Finalize ends the trial of this release, and returns when the data directory of this node says so. It may be repeated.
func (f *Finalizer) Finalize(ctx context.Context) error {
	status := f.Status()
	if status.Finalized {
		return f.saveVersion()
	}
	if len(status.WaitingFor) == 0 {
		status.WaitingFor = f.unresponsive(ctx)
	}
	if len(status.WaitingFor) > 0 {
		return fmt.Errorf("%w, because these nodes are down or run an earlier release: %s. Start or upgrade them, "+
			"or remove them if they are permanently lost", ErrNotReady, strings.Join(status.WaitingFor, ", "))
	}
	if err := f.commit(ctx, f.opts.Protocol); err != nil {
		return err
	}

	// A follower applies the entry a moment after the leader.
	const pollInterval = 50 * time.Millisecond
	for !f.finalized() {
		if !backoff.Sleep(ctx, pollInterval) {
			return fmt.Errorf("the upgrade is finalized, but this node has not learned that yet: %w", context.Cause(ctx))
		}
	}
	return f.saveVersion()
}

// unresponsive returns the names of the nodes that do not answer. Gossip takes some seconds to notice a crash.
func (f *Finalizer) unresponsive(ctx context.Context) (names []string) {
	if f.opts.Ping == nil {
		return nil
	}
	answered := f.opts.Ping(ctx)
	for _, n := range f.opts.Cluster.Placement().Nodes {
		if !answered(n.ID) {
			names = append(names, n.Name)
		}
	}
	return names
}

func (f *Finalizer) commit(ctx context.Context, version uint8) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	if _, err := f.opts.Cluster.Propose(ctx, protocol.StateName, protocol.Command(version)); err != nil {
		return fmt.Errorf("commit the version of the cluster: %w", err)
	}
	return nil
}

// Run follows the upgrade until ctx ends, and finalizes it when that is due.
func (f *Finalizer) Run(ctx context.Context) error {
	failing := false
	for {
		err := errors.Join(f.announce(), f.saveVersion(), f.finalizeIfDue(ctx))
		if err != nil && !failing && ctx.Err() == nil {
			f.opts.Logger.Warn("Could not record the state of the upgrade; retrying", "err", err)
		}
		failing = err != nil
		f.logStatus()

		// Once the version is recorded everywhere, nothing changes before the next upgrade.
		if f.savedVersion() == f.opts.Protocol && f.opts.Cluster.Group().Version() == f.opts.Protocol {
			return nil
		}
		if !backoff.Sleep(ctx, checkInterval) {
			// Otherwise an earlier release would open the storage of a node that has stopped right after the finalization.
			if f.finalized() {
				_ = f.saveVersion() // Raft has the version too.
			}
			return nil
		}
	}
}

// announce publishes this node's part of the status if it has changed.
func (f *Finalizer) announce() error {
	if f.finalized() {
		return nil
	}

	// The trial also begins when the last old node is removed instead of upgraded.
	older := slices.ContainsFunc(f.opts.Nodes(), func(n Node) bool { return n.Protocol != 0 && n.Protocol < f.opts.Protocol })
	if f.sawOlder && !older {
		f.since = f.opts.Clock.Now()
	}
	f.sawOlder = older

	value := durable.Encode(announcement{Since: f.since.UTC(), Manual: f.opts.Manual, Steps: limitSteps(f.opts.RollbackSteps())})
	if bytes.Equal(value, f.published) {
		return nil
	}
	if err := f.opts.Cluster.Publish(gossipKey, value); err != nil {
		return err
	}
	f.published = value
	return nil
}

// limitSteps replaces the steps beyond maxStepBytes with their number.
func limitSteps(steps []string) []string {
	size := 0
	for i, step := range steps {
		size += len(step)
		if size > maxStepBytes {
			return append(steps[:i:i], fmt.Sprintf("There are %d more steps, which are shown when the others are done.", len(steps)-i))
		}
	}
	return steps
}

func (f *Finalizer) saveVersion() error {
	f.saving.Lock()
	defer f.saving.Unlock()
	next := protocol.Cached{Cluster: f.opts.Name, Version: f.opts.Cluster.Version()}
	if next == f.cached {
		return nil
	}
	if err := next.Save(f.opts.FS, f.opts.Dir); err != nil {
		return fmt.Errorf("save the version: %w", err)
	}
	f.cached = next
	return nil
}

func (f *Finalizer) savedVersion() uint8 {
	f.saving.Lock()
	defer f.saving.Unlock()
	return f.cached.For(f.opts.Name)
}

func (f *Finalizer) finalizeIfDue(ctx context.Context) error {
	if !peers.IsLeader(f.opts.Cluster) || f.opts.Cluster.Group().Version() == f.opts.Protocol {
		return nil
	}

	// A new standalone node has its version before Raft has the number, and so does a cluster after a recovery, or with data
	// from before protocol.Oldest.
	if version := f.opts.Cluster.Version(); version > f.opts.Cluster.Group().Version() {
		return f.commit(ctx, version)
	}

	status := f.Status()
	reached := f.opts.Clock.Reached(f.opts.Clock.Now())
	trialOver := !status.FinalizesAt.IsZero() && reached.After(status.FinalizesAt) && time.Since(f.started) >= minUptime
	if !trialOver || len(f.unresponsive(ctx)) > 0 {
		return nil
	}
	return f.commit(ctx, f.opts.Protocol)
}

// logStatus logs each change of the status. A node that starts finalized logs nothing.
func (f *Finalizer) logStatus() {
	status := f.Status()
	steps := strings.Join(status.RollbackSteps, " ")
	text := status.String() + steps
	switch {
	case text == f.logged:
	case !status.Finalized:
		f.opts.Logger.Info("This release is on trial; `barograph cluster finalize` ends that", "status", status.String(), "before_a_rollback", steps)
	case f.logged != "":
		f.opts.Logger.Info("The upgrade is finalized, and can no longer be rolled back", "version", status.Version)
	}
	f.logged = text
}
