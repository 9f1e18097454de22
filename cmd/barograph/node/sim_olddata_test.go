package node

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The first start converts the data of an old cluster. Wherever it is interrupted, the next one has all samples and invents no loss.
func TestFirstStartOnOldData(t *testing.T) {
	testenv.NoRace(t)
	operations := map[string]operation{}
	for release, commit := range map[string]string{"0.3.0": "02598222", "0.6.0": "7b5bd9df"} {
		operations["power cuts on "+release] = operation{3, 3, func(m *simulation) { m.loadFixture(commit).cutPowerAtEachOperation() }}
		operations["full disks on "+release] = operation{3, 3, func(m *simulation) { m.loadFixture(commit).startOnFullDisks() }}
	}
	runOperationsWithin(t, 6*simLimit, operations)
}

// oldData is a cluster on the data directories of a fixture of package e2e.
type oldData struct {
	*simulation
	// Answers has the responses of the old release, by path.
	Answers map[string]json.RawMessage
}

// loadFixture fills the disks, and advances the clock to the time of the fixture.
func (m *simulation) loadFixture(commit string) *oldData {
	// Repair pauses in proportion to its work. Without any delay, most disk operations would record its progress through 100 years.
	m.net.DelayAll(10*time.Millisecond, 10*time.Millisecond)

	byName := map[string]*simNode{}
	for i, name := range []string{"n1", "n2", "n3"} {
		n := m.nodes[i]
		byName[name] = n
		n.cfg.Name, n.cfg.Features = name, []string{"use-start-timestamps"}
		n.cfg.Cluster.Name, n.cfg.Cluster.OutboxSize = "e2e", 0
		n.cfg.Cluster.ConfirmUpgrade = protocol.Release(protocol.Current)
		require.NoError(m.t, n.cfg.Storage.Retention.Set("99y,5m:100y"))
		m.configure(n, "access: {enabled: false}, retention: {rules: [{match: debug_level, keep: 2d}]}")
	}

	file, err := os.Open("../e2e/testdata/released-" + commit + ".tar.gz")
	require.NoError(m.t, err)
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	require.NoError(m.t, err)

	d := &oldData{simulation: m}
	for archive := tar.NewReader(unzipped); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			require.NotEmpty(m.t, d.Answers)
			return d
		}
		require.NoError(m.t, err)
		data, err := io.ReadAll(archive)
		require.NoError(m.t, err)
		time.Sleep(time.Until(header.ModTime.Add(time.Minute)))

		dir, name, _ := strings.Cut(header.Name, "/")
		switch n := byName[dir]; {
		case header.Name == "fixture.json":
			require.NoError(m.t, json.Unmarshal(data, d))
		case n != nil && header.Typeflag == tar.TypeDir:
			path := filepath.Join(n.cfg.Storage.Path, name)
			require.NoError(m.t, n.mem.MkdirAll(path, 0o700))
			syncAbove(m.t, n.mem, path)
		case n != nil:
			require.NoError(m.t, durable.Replace(n.mem, filepath.Join(n.cfg.Storage.Path, name), data))
		}
	}
}

// cutPowerAtEachOperation starts the cluster once, and keeps what a power cut of all nodes would leave before each write of the
// first. It then starts the cluster on each of these states.
func (d *oldData) cutPowerAtEachOperation() {
	var (
		mu     sync.Mutex // stops all disks, so that they lose power at the same moment
		states [][]*crashfs.Disk
		done   bool
	)
	for i, n := range d.nodes {
		n.beforeOperation = func(op errorfs.Op) {
			mu.Lock()
			defer mu.Unlock()
			if done || i != 0 || op.Kind.ReadOrWrite() != errorfs.OpIsWrite || op.Kind == errorfs.OpFileClose {
				return
			}
			var disks []*crashfs.Disk
			kept := []int{0, 50, 100}[d.faults.IntN(3)]
			for _, other := range d.nodes {
				rng := rand.New(rand.NewPCG(d.faults.Uint64(), 1))
				disks = append(disks, other.mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: kept, RNG: rng}))
			}
			states = append(states, disks)
		}
	}
	d.startServing(d.nodes...)
	require.True(d.t, d.eventually(time.Minute, d.isConverted))
	mu.Lock()
	done = true
	mu.Unlock()
	d.requireWhole()

	d.t.Logf("%d operations", len(states))
	for i, disks := range states {
		d.kill(d.faults, 0, d.nodes...)
		d.ended.Wait()
		d.note("power cut before operation %d of %d", i, len(states))
		for j, n := range d.nodes {
			n.mem, disks[j] = disks[j], nil
		}
		d.startAll(d.nodes)
		d.requireWhole()
	}
}

// startOnFullDisks starts the nodes with no room even for the file of the version, and makes room later. Then it cuts their power.
func (d *oldData) startOnFullDisks() {
	for _, n := range d.nodes {
		n.startsFull = true
	}
	d.startAll(d.nodes)
	time.Sleep(time.Minute)
	for _, n := range d.nodes {
		n.startsFull = false
		n.full.Store(false)
	}
	d.requireWhole()

	d.kill(d.faults, 0, d.nodes...)
	d.startAll(d.nodes)
	d.requireWhole()
}

// isConverted reports whether all nodes have the version of the previous release, in Raft and on disk.
func (d *oldData) isConverted() bool {
	for _, n := range d.nodes {
		saved, err := protocol.ReadCached(n.mem, n.cfg.Storage.Path)
		require.NoError(d.t, err)
		if saved != (protocol.Cached{Cluster: "e2e", Version: protocol.Oldest}) || n.member().cluster.Group().Version() != protocol.Oldest {
			return false
		}
	}
	return true
}

func (d *oldData) requireWhole() {
	require.True(d.t, d.settle("a start"))
	require.True(d.t, d.eventually(time.Minute, d.isConverted))
	for _, n := range d.nodes {
		require.Zero(d.t, d.metric(n, "barograph_repair_losses_total"), n.name)
		require.NotContains(d.t, d.problemsOf(n), "samples-lost", n.name)
		snapshots, _ := n.mem.List(filepath.Join(n.cfg.Storage.Path, snapshotsDir)) // The folder is usually missing.
		require.Empty(d.t, snapshots, n.name)
	}

	// The first node reads its own replicas, since it has one of each shard.
	for path, want := range d.Answers {
		var got struct {
			Data     json.RawMessage
			Warnings []string
		}
		require.NoError(d.t, json.Unmarshal([]byte(d.bodyOf(d.nodes[0], path)), &got), path)
		require.Empty(d.t, got.Warnings, path)
		require.JSONEq(d.t, string(want), string(got.Data), path)
	}
}
