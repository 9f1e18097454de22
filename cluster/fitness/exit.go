package fitness

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// probeMethod asks a node to prove that it is fit, by writing and syncing probeFile in its data directory.
	probeMethod  = "fitness.probe"
	probeFile    = "disk-probe"
	probeTimeout = 3 * time.Second
)

// mustExit reports whether the disk has stalled for too long, and the other nodes have proven that they can do without this one.
func (m *Monitor) mustExit(ctx context.Context, c *Cluster, usable nodeSet) bool {
	overdue := func() bool { return m.opts.ExitAfter > 0 && m.opts.Disk.stall() >= m.opts.ExitAfter }
	suffice := func(nodes nodeSet) bool {
		return nodes.hasQuorum(c.Raft.Servers()) && nodes.canReplace(c.Peers.Placement(), c.Peers.Self())
	}
	if !overdue() || !suffice(usable) {
		return false
	}
	proven := probe(ctx, c.Peers)

	// The probes may have succeeded because a stall of all disks has just ended.
	before := m.opts.Disk.stall()
	return suffice(proven) && backoff.Sleep(ctx, maxReportGap) && overdue() && m.opts.Disk.stall() > before
}

// probe returns the other nodes that are fit, and can write to their disks now.
func probe(ctx context.Context, p peers.Peers) nodeSet {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	responses := peers.AskAll(ctx, peers.Others(p), func(ctx context.Context, id placement.NodeID) ([]byte, error) {
		response, err := p.Call(ctx, id, probeMethod, nil)
		return response, cmp.Or(err, ctx.Err()) // A late response proves nothing.
	})

	proven := map[placement.NodeID]bool{}
	for _, r := range responses {
		proven[r.Node] = r.Err == nil
	}
	return func(id placement.NodeID) bool { return proven[id] }
}

func (m *Monitor) serveProbe(context.Context, rpc.Identity, []byte) ([]byte, error) {
	if own := m.Own(); own != Fit {
		return nil, &rpc.Error{Code: rpc.Unavailable, Text: own.String()}
	}
	if !m.probing.TryLock() {
		return nil, &rpc.Error{Code: rpc.Unavailable, Text: "an earlier probe of the disk is still running"}
	}
	defer m.probing.Unlock()

	disk := m.opts.Disk
	path := disk.PathJoin(m.opts.Dir, probeFile)
	f, err := disk.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	_, err = f.Write([]byte{0})
	return []byte{byte(Fit)}, errors.Join(err, f.Sync(), f.Close(), disk.Remove(path))
}
