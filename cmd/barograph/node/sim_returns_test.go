package node

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/replica/rescue"
	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	returnSeeds    = 4
	returnSteps    = 3
	returnShards   = 16
	returnDropHold = 10 * time.Second
	// overRescueRetry is longer than a node waits between two attempts at a snapshot.
	overRescueRetry = 40 * time.Second
	// returnBackfill is the age of the samples that a retention rule later expires.
	returnBackfill = 5 * oneDay
)

// Nodes are removed or run detached, and come back with their disks. Meanwhile series are deleted, the retention changes, and losses
// are acknowledged. No drop of a shard may delete the last copy of a sample, and only those returns take a snapshot that need one.
func TestReturningNodes(t *testing.T) {
	testenv.NoRace(t)
	if *simSeed != 0 {
		bubble.Test(t, func(t *testing.T) { newReturns(t, *simSeed).run() })
		return
	}
	simulate(t, "TestReturningNodes", returnSeeds, simLimit)
}

// checkDrops makes each drop of shards check that all acknowledged samples are still on some node, or in a rescue snapshot. It
// returns the number of drops.
func (m *simulation) checkDrops() *atomic.Int32 {
	drops, all := new(atomic.Int32), m.nodes
	dirs := map[*simNode]string{}
	for _, n := range all {
		dirs[n] = n.cfg.Storage.Path
		n.cfg.dropped = func() {
			drops.Add(1)
			if wrong := m.lostFromDisks(dirs); len(wrong) > 0 {
				m.fail("%s has dropped the last copy:\n\t%s", n.name, strings.Join(head(wrong, 8), "\n\t"))
			}
		}
	}
	return drops
}

// lostFromDisks reads copies of the disks, so the nodes may be running.
func (m *simulation) lostFromDisks(dirs map[*simNode]string) (wrong []string) {
	began := time.Now()
	copies := map[*simNode]vfs.FS{}
	m.swapping.Lock()
	for n := range dirs {
		copies[n] = n.mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(0, 0))})
	}
	m.swapping.Unlock()

	found := map[sampleKey]float64{}
	for n, disk := range copies {
		for _, dir := range append(rescue.Snapshots(disk, dirs[n]), dirs[n]) {
			maps.Copy(found, m.samplesIn(disk, dir))
		}
	}
	return m.ledger.compareAcknowledged(found, series.Always(), began, time.Nanosecond)
}

// excuse stops demanding the samples that are about to be deleted.
func (l *books) excuse(deleted func(sampleKey) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, sample := range l.mu.samples {
		if deleted(key) {
			sample.acked = time.Time{}
		}
	}
}

// returns is a simulation in which nodes leave their cluster and come back.
type returns struct {
	*simulation
	drops *atomic.Int32
	// snapshots is how many rescue snapshots each node must have.
	snapshots map[*simNode]int
	rules     digitRules
}

func newReturns(t *testing.T, seed uint64) *returns {
	shapes := []shape{{nodes: 4, factor: 3}, {nodes: 3, factor: 1}, {nodes: 5, factor: 2}, {nodes: 4, factor: 1}}
	s := shapes[seed%uint64(len(shapes))]
	m := &simulation{fleet: newFleet(t, seed, s), seed: seed, ledger: newBooks(), faults: rand.New(rand.NewPCG(seed, 0))}
	for _, n := range m.nodes {
		n.cfg.Cluster.Shards = returnShards
		n.cfg.dropHold = returnDropHold
	}
	m.note("seed %d: %+v", seed, s)
	return &returns{simulation: m, drops: m.checkDrops(), snapshots: map[*simNode]int{}}
}

func (r *returns) run() {
	defer r.report()
	defer r.end()
	r.startReady()
	r.writeBatches(time.Now().Add(-returnBackfill))

	steps := []func(){r.removeAndReturn, r.detachAndReturn, r.removeAndReturn, r.drainAndReturn}
	r.faults.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	for _, step := range steps[:returnSteps] {
		r.writeBatches(time.Now())
		if r.sometimes() {
			r.flushAll()
		}
		step()
		r.dropLeftovers()
		for _, n := range r.nodes {
			require.Len(r.t, rescue.Snapshots(n.mem, n.cfg.Storage.Path), r.snapshots[n], "the snapshots of %s", n.name)
			require.Equal(r.t, r.snapshots[n] > 0, r.reports(n, "rescue-snapshot"), n.name)
		}
	}
	require.NotZero(r.t, r.drops.Load())
}

func (r *returns) sometimes() bool { return r.faults.IntN(2) == 0 }

// reports returns whether a node has a problem about itself.
func (m *simulation) reports(n *simNode, id string) bool {
	return slices.ContainsFunc(m.problemsWithID(n, id), func(p problems.Problem) bool { return p.Node == n.name })
}

func (r *returns) writeBatches(at time.Time) {
	const batches = 30
	for i := range batches {
		r.sendBatch(r.faults, r.ledger, at.Add(-time.Duration(i)*time.Millisecond))
	}
	time.Sleep(seenAfter)
}

func (r *returns) flushAll() {
	for _, n := range r.nodes {
		require.NoError(r.t, storageOf(n).Flush(r.t.Context()))
	}
}

// dropLeftovers acknowledges any loss, and waits until the nodes have only their own shards.
func (r *returns) dropLeftovers() {
	require.True(r.t, r.settle("a return"))
	r.clusterCommand(r.nodes[0], "acknowledge-loss", http.StatusOK)
	r.flushAll()
	time.Sleep(returnDropHold)
	for _, n := range r.nodes {
		dropped := func() bool { return n.running().metric("barograph_node_given_up_shards") == 0 }
		require.True(r.t, r.eventually(moveTime, dropped), "%s keeps shards that it has given up", n.name)
	}
}

// removeAndReturn removes as many nodes as the Raft group can lose.
func (r *returns) removeAndReturn() {
	all := r.some(len(r.nodes))
	gone, rest := all[:(len(all)-1)/2], all[(len(all)-1)/2:]
	r.note("FAULT: %s are removed", names(gone))
	r.kill(r.faults, 100, gone...)
	for _, n := range gone {
		remove := func() bool {
			return rest[0].request(http.MethodPost, "/api/v1/cluster/remove?force=true&node="+n.name, "", nil) == nil
		}
		require.True(r.t, r.eventually(procedureTimeout, remove))
	}
	time.Sleep(15 * time.Second) // A round of gossip.

	isLost := strings.Contains(r.problemsOf(rest[0]), `"samples-lost"`)
	if isLost && r.sometimes() {
		r.clusterCommand(rest[0], "acknowledge-loss", http.StatusOK)
	}
	r.changeData(rest)
	for _, n := range gone {
		r.bringBack(n, isLost)
	}
}

func (r *returns) detachAndReturn() {
	all := r.some(len(r.nodes))
	n, flags := all[0], all[0].cfg.Cluster
	r.note("FAULT: %s runs detached", n.name)
	r.stop(n)
	n.cfg.Cluster = config.ClusterFlags{Detach: true}
	r.startServing(n)
	r.writeBatches(time.Now())
	r.stop(n)

	n.cfg.Cluster = flags
	r.changeData(all[1:])
	r.bringBack(n, true)
}

func (r *returns) drainAndReturn() {
	all := r.some(len(r.nodes))
	r.note("FAULT: %s is drained", all[0].name)
	r.clusterCommand(all[1], "drain?node="+all[0].name, http.StatusOK)
	time.Sleep(seenAfter)
	r.dropLeftovers()
	r.changeData(all)
	r.clusterCommand(all[1], "undrain?node="+all[0].name, http.StatusOK)
	time.Sleep(seenAfter)
}

// changeData may delete a series, and may shorten the retention of another.
func (r *returns) changeData(running []*simNode) {
	if r.sometimes() {
		deleted := r.faults.IntN(simSeries)
		r.ledger.excuse(func(k sampleKey) bool { return k.series == deleted })

		// Without an end, the deletion would fail if it cannot search some shards for samples that are ahead of the clock.
		end := strconv.FormatInt(time.Now().Unix()+1, 10)
		r.admin(running[0], `delete_series?match[]=sim{i="`+strconv.Itoa(deleted)+`"}&end=`+end)
	}
	if r.sometimes() {
		expired := len(r.rules)
		r.rules = append(r.rules, digitRule{digits: strconv.Itoa(expired), days: 2})
		r.ledger.excuse(func(k sampleKey) bool { return k.series == expired && k.t < time.Now().Add(-oneDay).UnixMilli() })
		r.applyRules(running)
	}
	time.Sleep(5 * time.Second) // The leader trims the list of deletions every second.
}

func (r *returns) applyRules(running []*simNode) {
	r.note("the retention rules become %v", r.rules)
	text := "barograph: {" + quiet + ", " + r.rules.yaml() + "}"
	require.NoError(r.t, os.WriteFile(r.nodes[0].cfg.ConfigFile, []byte(text), 0o600))
	for _, n := range running {
		require.NoError(r.t, n.running().node.Reload())
	}
	if pending := r.awaitRules(running[0], r.rules).Pending; pending != nil {
		require.NoError(r.t, running[0].request(http.MethodPost, retentionrules.ConfirmPath+"?id="+pending.ID, "", nil))
	}
}

// bringBack starts a node, which may lose power during its start, and may be unable to take a snapshot at first.
func (r *returns) bringBack(n *simNode, needsSnapshot bool) {
	if needsSnapshot {
		r.snapshots[n]++
	}
	refuses := r.sometimes()
	n.refusesSnapshots.Store(refuses)
	if r.sometimes() {
		r.start(n)
		time.Sleep(upTo(r.faults, 3*time.Second))
		r.note("FAULT: %s loses power", n.name)
		r.kill(r.faults, r.faults.IntN(100), n)
	}

	r.startServing(n)
	if refuses {
		time.Sleep(2 * returnDropHold)
		require.Equal(r.t, needsSnapshot, r.reports(n, "rescue-failed"), n.name)
		n.refusesSnapshots.Store(false)
		time.Sleep(overRescueRetry)
		require.False(r.t, r.reports(n, "rescue-failed"), n.name)
	}
}

func TestReturnWithoutASnapshot(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{"after a deletion": {3, 1, (*simulation).returnWithoutSnapshot}})
}

// A node that can't take its snapshot gets no shard back, because it would serve their deleted samples.
func (m *simulation) returnWithoutSnapshot() {
	for _, n := range m.nodes {
		n.cfg.Cluster.Shards = returnShards
		n.cfg.dropHold = returnDropHold
	}
	m.startReady()
	first, removed := m.nodes[0], m.nodes[2]
	m.put(first, time.Now(), 1)
	time.Sleep(seenAfter)
	m.stop(removed)
	had := m.held(removed)
	require.NotEmpty(m.t, had)

	time.Sleep(15 * time.Second) // An election.
	m.clusterCommand(first, "remove?force=true&node="+removed.name, http.StatusOK)

	// Without an end, the request would search for later samples, which fails while the removed node's shards have no replica.
	m.admin(first, fmt.Sprintf("delete_series?match[]=some&end=%d", time.Now().Unix()))
	time.Sleep(5 * time.Second) // The leader trims the list of deletions every second.

	removed.refusesSnapshots.Store(true)
	m.startServing(removed)
	time.Sleep(3 * overRescueRetry)
	require.True(m.t, m.reports(removed, "rescue-failed"))
	require.Zero(m.t, storageOf(removed).Deleted())
	require.Zero(m.t, removed.running().metric("barograph_storage_dropped_shards_total"))
	m.expect("the return", 0, m.nodes...)

	removed.refusesSnapshots.Store(false)
	require.True(m.t, m.settle("the snapshot"))
	require.NotZero(m.t, storageOf(removed).Deleted())
	m.expect("the snapshot", 0, m.nodes...)

	m.stop(removed)
	snapshots := rescue.Snapshots(removed.mem, removed.cfg.Storage.Path)
	require.Len(m.t, snapshots, 1)
	require.Equal(m.t, had, m.samplesIn(removed.disk(), snapshots[0]))
	require.Empty(m.t, m.held(removed))
}

func TestRescueSnapshotRecordsTheLossOfItsNode(t *testing.T) {
	testenv.NoRace(t)
	runOperations(t, map[string]operation{"detached": {3, 3, (*simulation).detachedNodeLosesItsLog}})
}

func (m *simulation) detachedNodeLosesItsLog() {
	m.startWithFewShards()
	n, flags := m.nodes[0], m.nodes[0].cfg.Cluster
	m.stop(n)
	n.cfg.Cluster = config.ClusterFlags{Detach: true}
	m.startServing(n)
	m.put(n, time.Now(), 1)
	newLosing(m).deleteWALs(n)

	n.cfg.Cluster = flags
	m.startServing(n)
	snapshots := rescue.Snapshots(n.mem, n.cfg.Storage.Path)
	require.Len(m.t, snapshots, 1)
	lacks, err := catalog.ReadSnapshotCoverage(n.mem, snapshots[0])
	require.NoError(m.t, err)
	require.True(m.t, lacks.HasLoss())
}
