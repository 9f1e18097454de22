package node

import (
	"bytes"
	"errors"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/replica/rescue"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// These methods build the states of dataDirStates.

// writeBatch writes a batch of some age through the victim, which queries must then find.
func (d *dataDirs) writeBatch(age time.Duration) {
	time.Sleep(2 * time.Second) // A query covers one second.
	at := time.Now().Add(-age)
	d.put(d.victim, at, 1)
	d.written = append(d.written, at)
}

// writeBatches writes a current batch, and one that is older than the gaps that a replica assumes by default.
func (d *dataDirs) writeBatches() {
	d.writeBatch(0)
	d.writeBatch(2 * oneDay)
}

func (d *dataDirs) pathOf(name string) string { return path.Join(d.victim.cfg.Storage.Path, name) }

func (d *dataDirs) flush() {
	require.NoError(d.t, d.victim.request(http.MethodPost, "/api/v1/admin/storage/flush", "", nil))
}

// leave creates files that exist only for a moment, as a crash at that moment would leave them.
func (d *dataDirs) leave(names ...string) {
	for _, name := range names {
		require.NoError(d.t, d.victim.mem.MkdirAll(path.Dir(d.pathOf(name)), 0o700))
		require.NoError(d.t, durable.Replace(d.victim.mem, d.pathOf(name), []byte("unfinished")))
	}
}

func (d *dataDirs) addRuleGroup() {
	d.setRule("recorded", 1)
	d.has["rule group"] = func() bool { return strings.Contains(d.bodyOf(d.victim, "/config/v1/rules"), "recorded") }
}

func (d *dataDirs) addWebhook() *simWebhook {
	hook := d.newWebhook()
	d.t.Cleanup(hook.close)
	hook.configure(d.victim)
	return hook
}

func (d *dataDirs) busyStandaloneNode() {
	n := d.standaloneNode()
	d.addWebhook()
	d.configure(n, "ha: {enabled: true, cluster_label: i}, "+monthAccess())
	require.NoError(d.t, n.cfg.Storage.Retention.Set("1y"))
	d.startReady()

	// Some samples are in the store, and the others in a segment of the WAL, which refers to the series in its checkpoint.
	d.writeBatches()
	d.flush()
	d.snapshot(n)
	d.writeBatches()
	d.has["retention"] = func() bool { return n.running().node.retention.Raw() >= 365*oneDay }

	d.addRuleGroup()
	d.call(http.MethodPut, "/metrics/job/nightly", "pushed 1\n")
	d.has["pushed group"] = func() bool { return strings.Contains(d.bodyOf(n, "/api/v1/pushed_groups"), "nightly") }
	require.True(d.t, (&scraper{fleet: d.fleet, name: "a"}).send(d.t.Context(), n, time.Now().UnixMilli()))
	d.has["election"] = func() bool {
		_, elected := n.running().node.pairs.Load().Clusters()
		return len(elected) > 0
	}
	d.has["record of users"] = func() bool {
		_, err := n.mem.Stat(d.pathOf(usersFile))
		return err == nil && bytes.Contains(d.readFile(n.mem, d.pathOf("scopes")), []byte("blue"))
	}
	d.has["copy of alertmanager.yml"] = func() bool {
		return previousSideFiles["alertmanager-config"](d.readFile(vfs.Default, d.pathOf("alertmanager-config"))) == nil
	}

	d.stop(n)
	n.cfg.Storage.Retention.Raw = 0
	d.leave("build/raw-1-1-1.sst", "build/1.chunks", "wal/0000000000000099.checkpoint.tmp", "retention.new")
	require.NoError(d.t, durable.Replace(n.mem, d.pathOf("new-data"), nil)) // Only release 0.4.0 writes it.
	require.NoError(d.t, durable.Replace(n.mem, d.pathOf(hadStandbyFile), nil))
}

// standaloneNodeWithLoss keeps the samples in its store, so the answers are whole once the loss is acknowledged.
func (d *dataDirs) standaloneNodeWithLoss() {
	d.standaloneNode()
	d.nodeWithLoss()
}

func (d *dataDirs) nodeWithLoss() {
	d.startReady()
	d.writeBatches()
	d.flush()
	d.deleteWALs(d.victim)
	d.startReady()
	d.awaitBody(d.victim, "/api/v1/status/problems", "samples-lost")
	time.Sleep(time.Minute) // Repair closes its gap.
	d.stopEach()
}

func (d *dataDirs) acknowledgedPart() {
	const cacheBytes = 1 << 20
	n := d.standaloneNode()
	d.startReady()
	d.put(n, time.Now().Add(-5*oneDay), 1)
	d.flush()
	d.writeBatch(0)
	d.stop(n)

	store, err := pebble.Open(d.pathOf("store"), block.PebbleOptions(n.mem, cacheBytes, func(err error) { d.fail("%v", err) }))
	require.NoError(d.t, err)
	parts, err := block.List(store)
	require.NoError(d.t, err)
	require.NoError(d.t, errors.Join(store.Set(keys.AppendHeader(nil, parts[0].Part), []byte{255, 255, 255}, pebble.Sync), store.Close()))

	d.startReady()
	d.clusterCommand(n, "acknowledge-loss", http.StatusOK)
	d.stop(n)
}

// alarmThatHasEnded has a loss acknowledged while the node is down, after its alarm was sent.
func (d *dataDirs) alarmThatHasEnded() {
	const overRestoredHold = 6 * time.Minute
	hook := d.addWebhook()
	d.standaloneNodeWithLoss()
	require.Contains(d.t, hook.statuses(lossAlarm), "firing")
	require.NoError(d.t, d.victim.mem.Remove(d.pathOf(integrity.LossFile)))

	d.delay = overRestoredHold
	d.reset = func() { hook.forget(lossAlarm) }
	d.has["end of the alarm"] = func() bool { return slices.Contains(hook.statuses(lossAlarm), "resolved") }
}

// restoredSnapshot has the files of a snapshot in place of its samples and its rule groups.
func (d *dataDirs) restoredSnapshot() {
	n := d.standaloneNode()
	d.startReady()
	d.writeBatches()
	d.addRuleGroup()
	d.restoreOwnSnapshot(n)
}

func (d *dataDirs) restoredSnapshotWithLoss() {
	d.standaloneNodeWithLoss()
	d.startReady()
	d.restoreOwnSnapshot(d.victim)
	for _, name := range []string{integrity.LossFile, "latest-loss"} { // A snapshot has neither.
		require.NoError(d.t, d.victim.mem.Remove(d.pathOf(name)))
	}
}

// restoreOwnSnapshot stops a standalone node, and puts a new snapshot in the place of its store and its rules.
func (d *dataDirs) restoreOwnSnapshot(n *simNode) {
	snapshot := d.snapshot(n)
	d.stop(n)

	d.restore(n, snapshot)
	require.NoError(d.t, n.mem.RemoveAll(d.pathOf(standaloneDir)))
	require.NoError(d.t, n.mem.Remove(d.pathOf(hadRulesFile)))
	for _, name := range []string{"catalog", "coverage", "snapshot.json"} {
		require.NoError(d.t, n.mem.Rename(d.pathOf(path.Join("snapshots", snapshot, name)), d.pathOf(name)))
	}
}

// remoteWriteBacklog has sent one batch, and not yet the other.
func (d *dataDirs) remoteWriteBacklog() {
	n := d.standaloneNode()
	receiver := d.newReceiver("central")
	d.t.Cleanup(receiver.close)
	d.sendTo(receiver)
	d.has["samples at the receiver"] = func() bool { return len(receiver.timesOf("some")) == len(d.written)*someSeries }

	d.startServing(n)
	time.Sleep(15 * time.Second) // A new destination gets nothing from before its first round.
	d.writeBatch(0)
	require.True(d.t, d.eventually(time.Minute, d.has["samples at the receiver"]))
	receiver.setDown(true)
	d.writeBatch(0)
	d.stop(n)
	receiver.setDown(false)
	writes := d.readFile(vfs.Default, "../../../storage/changes/testdata/v1/writes") // Only releases 0.3.0 and 0.4.0 write it.
	require.NoError(d.t, durable.Replace(n.mem, d.pathOf("writes"), writes))

	received := maps.Clone(receiver.mu.series)
	d.reset = func() {
		receiver.mu.Lock()
		defer receiver.mu.Unlock()
		receiver.mu.series = maps.Clone(received)
	}
}

// primarySite is a primary only by its record, since start_as has been removed again.
func (d *dataDirs) primarySite() {
	n := d.standaloneNode()
	n.restart = func(p *process) {
		if n.runs(p) {
			n.take().cancel()
			d.net.Kill(n.name)
			d.start(n)
		}
	}
	urls := "urls: ['http://" + d.net.Host("other").IP().String() + ":11013']"
	d.configure(n, "follow: {start_as: primary, "+urls+"}")
	d.startServing(n)
	d.writeBatches()
	time.Sleep(time.Minute)
	d.stop(n)

	d.configure(n, "follow: {"+urls+"}")
	d.delay = 15 * time.Second
	d.has["role"] = func() bool {
		return n.request(http.MethodPost, "/api/v1/import/prometheus", "accepted 1\n", nil) == nil
	}
}

func (d *dataDirs) clockThatHasJumped() {
	n := d.standaloneNode()
	n.cfg.clock = func() time.Time { return time.Now().Add(time.Duration(n.clockOffset.Load())) }
	d.startReady()
	d.writeBatches()
	n.clockOffset.Store(int64(2 * oneDay))
	d.awaitBody(n, "/api/v1/status/problems", "clock-jumped")
	d.stop(n)
}

// clockAfterALongStop has doubted the time for which it was stopped.
func (d *dataDirs) clockAfterALongStop() {
	n := d.standaloneNode()
	d.startReady()
	d.writeBatches()
	d.stop(n)
	time.Sleep(2 * time.Hour)
	d.startReady()
	d.stop(n)
}

// replicaAtItsSizeLimit has just deleted its first day because of that.
func (d *dataDirs) replicaAtItsSizeLimit() {
	d.startReady()
	old := d.fillTwoDays()
	d.written = []time.Time{old, old.Add(3 * oneDay)}
	d.dropOldDay(d.victim, func() {})
	d.awaitBody(d.victim, "/api/v1/status/problems", "retention-size-reached")
	d.stopEach()
}

// writerWithHints has taken writes that the last node has missed.
func (d *dataDirs) writerWithHints() {
	d.startReady()
	d.admin(d.victim, "delete_series?match[]=none")
	d.writeBatches()
	d.flush()
	time.Sleep(time.Minute) // The files of a new cluster get their checksums.
	d.stop(d.nodes[2])
	d.writeBatches()
	time.Sleep(2 * time.Second) // The peers get the stamp.
	d.stopEach()
	d.leave("disk-probe", "rules.gone/witness")
}

func (d *dataDirs) replicaWhoseHintsAreAway() {
	d.writerWithHints()
	d.victim, d.down = d.nodes[2], d.nodes[:1]
}

// unrepairedReplica has noticed the loss of its WAL while the others were down. Nothing but repair.json says so any more.
func (d *dataDirs) unrepairedReplica() {
	d.startReady()
	d.writeBatches()
	d.stopEach()
	d.deleteWALs(d.victim)
	d.startServing(d.victim)
	d.stop(d.victim)
}

func (d *dataDirs) crashWithoutSync() {
	const unsyncedKept = 100
	d.victim.cfg.Storage.WALSync = "off"
	d.startReady()
	d.writeBatches()
	d.kill(d.faults, unsyncedKept, d.victim)
	d.stopEach()
}

// replicaWithoutOldDay has dropped the only copy of a day, under a size limit that has been lifted since.
func (d *dataDirs) replicaWithoutOldDay() {
	d.startReady()
	old := d.fillTwoDays()
	d.written = []time.Time{old, old.Add(3 * oneDay)}
	d.dropOldDay(d.victim, func() {})
	d.stopEach()
	d.configure(d.victim, "retention: {size: 0}")
}

func (d *dataDirs) clusterWithLoss() {
	d.startReady()
	d.writeBatches()
	d.stop(d.nodes[2])
	d.nodes = d.nodes[:2]
	time.Sleep(15 * time.Second) // An election.
	d.clusterCommand(d.victim, "remove?force=true&node=n2", http.StatusOK)
	d.startReady()
	time.Sleep(overNotice)
	d.stopEach()
}

// nodeThatIsCopying has joined, and has copied the last day of its new shards, which is empty.
func (d *dataDirs) nodeThatIsCopying() {
	const unsyncedKept, checkedVersion = 100, 2
	all := d.nodes
	for _, n := range all {
		n.cfg.Cluster.BootstrapExpect, n.cfg.Cluster.Shards = len(all)-1, returnShards
	}
	d.nodes = all[:len(all)-1]
	d.startReady()
	d.writeBatch(2 * oneDay)

	d.nodes, d.victim = all, all[len(all)-1]
	d.startServing(d.victim)
	time.Sleep(5 * time.Second) // The copy has been assigned, but has not begun.
	p, self := d.victim.placement(), d.victim.id()
	d.kill(d.faults, unsyncedKept, all...)

	// A real copy saves its progress only after megabytes.
	var replicas []map[string]any
	for shard := range p.Shards {
		if _, filling := p.Replicas(series.Shard(shard)); filling != nil && filling.Node == self {
			replicas = append(replicas, map[string]any{"shard": shard, "since": filling.Since})
		}
	}
	progress := map[string]any{"version": 1, "replicas": replicas, "before": time.Now().Add(-oneDay).UnixMilli()}
	require.NoError(d.t, durable.Replace(d.victim.mem, d.pathOf("fill.json"), durable.EncodeChecked(checkedVersion, progress)))
	d.has["checksum"] = func() bool { return bytes.Contains(d.readFile(d.victim.mem, d.pathOf("fill.json")), []byte(`"crc"`)) }
}

func (d *dataDirs) memberThatRanDetached() {
	n, flags := d.victim, d.victim.cfg.Cluster
	d.startReady()
	d.writeBatches()
	d.stopEach()

	n.cfg.Cluster = config.ClusterFlags{Detach: true}
	d.startServing(n)
	detached := d.put(n, time.Now().Add(time.Minute), 1)
	d.stop(n)
	n.cfg.Cluster = flags

	d.has["detached samples"] = func() bool {
		snapshots := rescue.Snapshots(n.mem, n.cfg.Storage.Path)
		if len(snapshots) != 1 {
			return false
		}
		saved := d.samplesIn(n.mem, snapshots[0])
		return !slices.ContainsFunc(detached, func(k sampleKey) bool { return saved[k] != 1 })
	}
}

func (d *dataDirs) requestedRecovery() {
	d.startReady()
	d.writeBatches()
	d.stopEach()
	for _, n := range d.nodes {
		require.NoError(d.t, n.mem.RemoveAll(path.Join(n.cfg.Storage.Path, "raft")))
	}
	d.startServing(d.nodes...)
	time.Sleep(15 * time.Second) // A round of gossip.
	d.victim, _ = d.requestRecovery("")
	d.stopEach()
	d.leaderless = true
}
