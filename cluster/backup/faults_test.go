package backup

import (
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/storage/series"
)

// faults are those of the directory, as the nodes see it. It implements errorfs.Injector.
type faults struct {
	full atomic.Bool
	// locked protects the files whose names contain some text from deletion.
	locked atomic.Pointer[string]
	// lag is how long a new file is left out of listings, as a time.Duration.
	lag atomic.Int64
	// hook is called before each operation.
	hook atomic.Pointer[func(errorfs.Op)]
}

func (f *faults) String() string { return "faults" }

func (f *faults) MaybeError(op errorfs.Op) error {
	if hook := f.hook.Load(); hook != nil {
		(*hook)(op)
	}
	switch text := f.locked.Load(); {
	case op.Kind == errorfs.OpCreate && f.full.Load():
		return syscall.ENOSPC
	case op.Kind == errorfs.OpRemove && text != nil && strings.Contains(op.Path, *text):
		return syscall.EPERM
	}
	return nil
}

// before calls f once, before the next operation of a kind on a file whose name contains some text.
func (f *faults) before(kind errorfs.OpKind, text string, do func()) {
	var done atomic.Bool
	f.hook.Store(new(func(op errorfs.Op) {
		if op.Kind == kind && strings.Contains(op.Path, text) && done.CompareAndSwap(false, true) {
			do()
		}
	}))
}

// unmount leaves an empty mount point, and mount puts the share back.
func (w *world) unmount() {
	require.NoError(w.t, w.fs.Rename("/backup", "/share"))
	require.NoError(w.t, w.fs.MkdirAll("/backup", 0o700))
}

func (w *world) mount() {
	names, err := w.fs.List("/backup")
	require.NoError(w.t, err)
	require.Empty(w.t, names, "written into the mount point")
	require.NoError(w.t, w.fs.Remove("/backup"))
	require.NoError(w.t, w.fs.Rename("/share", "/backup"))
}

// disk is a copy of the data directories of all nodes.
type disk struct {
	samples           samples
	cursor, deletions []byte
}

func (w *world) copyDisk() disk {
	synctest.Wait()
	cursor, err := w.state.Snapshot()
	require.NoError(w.t, err)
	deletions, err := w.deletions.Snapshot()
	require.NoError(w.t, err)
	return disk{w.truth(), cursor, deletions}
}

// putDisk stops the nodes, and replaces their data directories.
func (w *world) putDisk(d disk) {
	w.stopAll()
	require.NoError(w.t, w.state.Restore(d.cursor))
	require.NoError(w.t, w.deletions.Restore(d.deletions))
	w.locked(func() { w.mu.samples = samples{}.with(d.samples) })
}

func (w *world) stopAll() {
	for _, n := range w.nodes {
		n.kill()
	}
	w.forget()
}

func (w *world) restart() {
	w.stopAll()
	w.startAll()
}

// clone starts a second cluster on a copy of the disks.
func (w *world) clone(d disk) *world {
	c := newWorld(w.t, len(w.nodes))
	c.fs, c.faults, c.bucket, c.archive, c.settings, c.retention = w.fs, w.faults, w.bucket, w.archive, w.settings, w.retention
	c.putDisk(d)
	c.startAll()
	return c
}

// with returns the union of two sets of samples.
func (s samples) with(other samples) samples {
	all := samples{}
	for _, some := range []samples{s, other} {
		for name, ts := range some {
			all[name] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(all[name], ts))))
		}
	}
	return all
}

// request requests a round from the leader.
func (w *world) request(r Request) (Summary, error) {
	return w.nodes[w.peers.Leader()].backup.Now(w.t.Context(), r)
}

// status returns that of the leader.
func (w *world) status() (s status) {
	s, _ = w.nodes[w.peers.Leader()].backup.status()
	return s
}

func (w *world) manifests() archive.History {
	h, err := w.archive.Manifests(w.t.Context())
	require.NoError(w.t, err)
	return h
}

// cluster returns the backups as a restore finds them.
func (w *world) cluster() *restore.Cluster {
	clusters, err := restore.NewSource(w.bucket, restore.Options{}).Clusters(w.t.Context())
	require.NoError(w.t, err)
	return clusters[0]
}

// ownBranch returns the branch that this world writes.
func (w *world) ownBranch() *restore.Cluster {
	synctest.Wait() // A round that is due now would add a manifest between the list and the status.
	c := w.cluster()
	own, _ := archive.ParseEntry(w.status().Manifest)
	i := slices.IndexFunc(c.Branches, func(b archive.Branch) bool { return b.Last() == own })
	require.GreaterOrEqual(w.t, i, 0, "%s is not a head", own.Key)
	return c.On(c.Branches[i])
}

// tryRestore returns what a restore sends, and whether the command would exit with 0.
func (w *world) tryRestore(c *restore.Cluster, asOf int64) (got samples, b *restore.Backup, ok bool) {
	b, err := c.Open(w.t.Context(), asOf)
	if err != nil {
		return nil, nil, false
	}
	p, err := b.Plan(w.t.Context(), restore.Selection{Span: series.Always()}, math.MinInt64)
	require.NoError(w.t, err)
	got = samples{}
	losses, err := p.Run(w.t.Context(), got, func(int64) {})
	require.NoError(w.t, err)
	return got, b, len(losses)+len(b.Losses) == 0 && b.Manifest.CompleteAt != 0
}
