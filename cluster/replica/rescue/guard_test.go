package rescue

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const (
	dataDir   = "data"
	shardBits = 2
	// lossEpoch is that of the loss in all tests, and of the placement unless a test changes it.
	lossEpoch = 7

	ownShard, fillingShard, movedShard, otherShard series.Shard = 0, 1, 2, 3
)

var self, peer = placement.NodeID{1}, placement.NodeID{2}

func shardSet(shards ...series.Shard) *series.ShardSet {
	set := &series.ShardSet{Bits: shardBits}
	for _, shard := range shards {
		set.Add(shard)
	}
	return set
}

// fakeNode is what a Guard sees of a node. It has given up movedShard, which is still on its disk.
type fakeNode struct {
	fs        vfs.FS
	placement *placement.Placement
	newest    uint64

	loss    uint64
	lost    *series.ShardSet
	unheard bool

	held          *series.ShardSet
	snapshotError error
	attempts      int
	drops         int
}

func newFakeNode(t *testing.T) *fakeNode {
	n := &fakeNode{fs: vfs.NewMem(), held: shardSet(ownShard, fillingShard, movedShard)}
	n.placement = &placement.Placement{Epoch: lossEpoch, Bits: shardBits, Shards: [][]placement.Replica{
		ownShard:     {{Node: self}},
		fillingShard: {{Node: peer}, {Node: self, Filling: true}},
		movedShard:   {{Node: peer}},
		otherShard:   {{Node: peer}},
	}}
	require.NoError(t, n.fs.MkdirAll(dataDir, 0o700))
	return n
}

// remove leaves the node only the replica that it is receiving, as after its return.
func (n *fakeNode) remove() { n.placement.Shards[ownShard] = []placement.Replica{{Node: peer}} }

func (n *fakeNode) lose(shards ...series.Shard) {
	n.loss = lossEpoch
	n.lost = shardSet(shards...)
}

func (n *fakeNode) Snapshot(_ context.Context, _ bool, complete func(string) error) (string, error) {
	n.attempts++
	if n.snapshotError != nil {
		return "", n.snapshotError
	}
	name := fmt.Sprint("snapshot-", n.attempts)
	dir := n.fs.PathJoin(dataDir, snapshotsDir, name)
	return name, errors.Join(n.fs.MkdirAll(dir, 0o700), complete(dir))
}

func (n *fakeNode) Shards(context.Context) (*series.ShardSet, error) { return n.held, nil }

func (n *fakeNode) Drop(context.Context, *series.ShardSet, uint32) error {
	n.drops++
	return nil
}

func (n *fakeNode) start() *Guard {
	return Open(Options{
		Self:        self,
		Placement:   func() *placement.Placement { return n.placement },
		Newest:      func() uint64 { return n.newest },
		LossesAfter: func(uint64) (uint64, *series.ShardSet, bool) { return n.loss, n.lost, !n.unheard },
		Store:       n,
		Empty:       n.held.Len() == 0, Dir: dataDir, FS: n.fs, Logger: slog.New(slog.DiscardHandler),
	})
}

func drop(t *testing.T, g *Guard) error { return g.Drop(t.Context(), shardSet(movedShard), 1) }

func TestWhichReturnsTakeASnapshot(t *testing.T) {
	for name, tc := range map[string]struct {
		lost      []series.Shard
		removed   bool
		snapshots int
	}{
		"ordinary move":                        {},
		"ordinary removal":                     {removed: true},
		"removal with a loss":                  {lost: []series.Shard{ownShard}, removed: true, snapshots: 1},
		"removal, and a loss elsewhere":        {lost: []series.Shard{otherShard}, removed: true, snapshots: 1},
		"loss in a shard that it has given up": {lost: []series.Shard{movedShard}, snapshots: 1},
		"loss in its replicas":                 {lost: []series.Shard{ownShard, fillingShard}},
		"loss in a shard that it never had":    {lost: []series.Shard{otherShard}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newFakeNode(t)
			if tc.lost != nil {
				n.lose(tc.lost...)
			}
			if tc.removed {
				n.remove()
			}

			const starts = 3
			for range starts {
				require.NoError(t, drop(t, n.start()))
			}
			require.Equal(t, starts, n.drops)
			require.Len(t, Snapshots(n.fs, dataDir), tc.snapshots)
		})
	}
}

func TestDetachedNodeHearsOfALossAfterItsSnapshot(t *testing.T) {
	n := newFakeNode(t)
	n.lose(movedShard)
	n.unheard = true
	g := n.start()
	g.SetDetached(func() error { return nil })
	require.NoError(t, g.Check(t.Context()))

	n.unheard = false
	require.NoError(t, drop(t, g))
	require.Len(t, Snapshots(n.fs, dataDir), 1)

	n.loss, n.placement.Epoch = lossEpoch+1, lossEpoch+1
	require.NoError(t, drop(t, g))
	require.Len(t, Snapshots(n.fs, dataDir), 2, "a later loss may concern later samples")
}

func TestAcknowledgedLossStillCounts(t *testing.T) {
	n := newFakeNode(t)
	n.loss = lossEpoch // Its shards are no longer known.
	require.NoError(t, drop(t, n.start()))
	require.Len(t, Snapshots(n.fs, dataDir), 1)
}

func TestEarlierLossTakesNoSnapshot(t *testing.T) {
	for name, held := range map[string]*series.ShardSet{"member": shardSet(ownShard), "new node": shardSet()} {
		t.Run(name, func(t *testing.T) {
			n := newFakeNode(t)
			n.held = held
			n.lose(otherShard)
			g := n.start()
			n.held = shardSet(ownShard, fillingShard)
			if held.Len() == 0 {
				n.remove()
			}
			require.NoError(t, g.Check(t.Context()))

			n.remove()
			require.NoError(t, drop(t, n.start()))
			require.Empty(t, Snapshots(n.fs, dataDir))
		})
	}
}

func TestEitherFileSuffices(t *testing.T) {
	n := newFakeNode(t)
	n.lose(movedShard)
	require.NoError(t, drop(t, n.start()))

	require.NoError(t, durable.Replace(n.fs, n.fs.PathJoin(dataDir, recordFile), []byte("corrupt")))
	require.NoError(t, drop(t, n.start()))
	require.NoError(t, n.fs.RemoveAll(n.fs.PathJoin(dataDir, snapshotsDir)))
	require.NoError(t, drop(t, n.start()))
	require.Equal(t, 1, n.attempts)
}

func TestNothingIsDroppedBeforeTheNodeCanDecide(t *testing.T) {
	n := newFakeNode(t)
	g := n.start()
	n.unheard = true
	require.NoError(t, g.Check(t.Context()))
	require.ErrorIs(t, drop(t, g), errUnheard)

	// By its own placement, it still has the shard.
	n.unheard = false
	n.lose(ownShard)
	n.placement.Epoch = lossEpoch - 1
	require.ErrorIs(t, drop(t, g), errBehind)
	n.placement.Epoch = lossEpoch
	n.newest = lossEpoch + 1
	require.ErrorIs(t, g.Check(t.Context()), errBehind)
	require.Zero(t, n.drops)

	n.placement.Epoch = n.newest
	n.remove()
	require.NoError(t, drop(t, g))
	require.Len(t, Snapshots(n.fs, dataDir), 1)
}

func TestFailedSnapshotIsRetried(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newFakeNode(t)
		n.snapshotError = errors.New("no space left on device")
		n.lose(movedShard)
		forgotten := 0
		g := n.start()
		g.SetDetached(func() error {
			forgotten++
			return nil
		})

		require.ErrorIs(t, g.Check(t.Context()), n.snapshotError)
		require.ErrorIs(t, drop(t, g), n.snapshotError)
		require.ErrorIs(t, g.Failure(), n.snapshotError)
		require.Equal(t, 1, n.attempts)
		require.Zero(t, n.drops)
		require.Zero(t, forgotten)

		n.snapshotError = nil
		ctx, cancel := context.WithTimeout(t.Context(), retryInterval+time.Minute)
		defer cancel()
		require.NoError(t, g.Run(ctx))
		require.NoError(t, g.Failure())
		require.Len(t, Snapshots(n.fs, dataDir), 1, "one snapshot serves for the detachment and the loss")
		require.Equal(t, 1, forgotten)
	})
}

func TestOtherSnapshotsAreNotListed(t *testing.T) {
	n := newFakeNode(t)
	require.NoError(t, n.fs.MkdirAll(n.fs.PathJoin(dataDir, snapshotsDir, "of-an-operator"), 0o700))
	unfinished := n.fs.PathJoin(dataDir, snapshotsDir, ".tmp-unfinished")
	require.NoError(t, n.fs.MkdirAll(unfinished, 0o700))
	require.NoError(t, record{Loss: lossEpoch}.write(n.fs, n.fs.PathJoin(unfinished, markerFile)))
	require.Empty(t, Snapshots(n.fs, dataDir))
}

func TestReleasedRecord(t *testing.T) {
	require.Equal(t, record{Loss: 41}, readRecord(vfs.Default, "testdata/v1/rescue"))
}
