package node

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// rareFiles are in the data directory only in situations that other tests create. If TestMain reports a file that the golden
// list lacks, add it here.
var rareFiles = []string{
	"build/Nd-N-N-N.sst", "build/Nh-N-N-N.sst", "build/Nm-N-N-N.sst", "had-rules", "had-rules.new", "had-users", "had-users.new", "new-data", "new-data.new",
	"had-standby", "had-standby.new", "build/marker-clock-gap", "build/marker-clock-gap.new", "build/marker-size-reached", "build/marker-size-reached.new",
	"alarms", "alarms.new", "alertmanager-config", "alertmanager-config.new", "clock-jump", "clock-jump.new", "disk-probe", "writes",
	"acknowledged-raw-N-N", "acknowledged-raw-N-N.new", "rescue", "rescue.new", "snapshots/TIME-RANDOM/rescued", "snapshots/TIME-RANDOM/rescued.new",
	"latest-loss", "latest-loss.new", "samples-lost", "samples-lost.new", "unsynced", "unsynced.new",
	"horizon", "horizon.new", "role.json", "role.json.new", "scopes", "scopes.new", "snapshots", "store/snapshot",
	"catalog", "coverage", "snapshot.json",
	"snapshots/TIME-RANDOM/catalog", "snapshots/TIME-RANDOM/catalog.new", "snapshots/TIME-RANDOM/snapshot.json", "snapshots/TIME-RANDOM/snapshot.json.new",
}

// TestGoldenNames lists the names that nodes share with other versions: files on disk, which a later version opens, and
// names in messages to nodes of another version. A change to the golden file can break both. Old names must be
// understood for as long as any supported version uses them.
func TestGoldenNames(t *testing.T) {
	var names nameSet
	bubble.Test(t, func(t *testing.T) { newNames(t, &names).run() })
	names.add(fileNames, rareFiles...)
	names.add(gossipNames, "halted", "loss.announced", "remote_write.off", "replaces", "upgrade") // These are rare too.
	names.add(methodNames, "alertmanager.send", "site.refusals")
	var b strings.Builder
	for _, heading := range []string{methodNames, connectionNames, stateNames, gossipNames, fileNames} {
		require.NotEmpty(t, names.list(heading), heading)
		fmt.Fprintf(&b, "# %s\n%s\n\n", heading, strings.Join(names.list(heading), "\n"))
	}
	golden.Equal(t, namesFile, b.String())

	require.NoError(t, names.unlisted(b.String()))
	names.add(methodNames, "raft") // It is listed only as a connection.
	names.addFile("/data", "/data/new/12.json")
	require.ErrorContains(t, names.unlisted(b.String()), `"raft" (methods of RPC), "new/N.json" (files`)
}

// named are simulated nodes that use most names.
type named struct{ *moves }

func newNames(t *testing.T, names *nameSet) *named {
	m := &named{moves: newMoves(t)}
	for name, text := range map[string]string{
		"barograph.yml": "rule_files: ['*.rules']\nremote_write: [{url: 'http://central:9090/write'}]\nbarograph: {self_scrape: {enabled: false}, ha: {enabled: true, cluster_label: i}}",
		"some.rules":    "groups: [{name: a, interval: 2s, rules: [{record: b, expr: 1}]}]",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(m.all[0].cfg.ConfigFile), name), []byte(text), 0o600))
	}
	for _, n := range m.all {
		n.names = names
		n.cfg.Cluster.ReplicationFactor = 3 // One node may be down.
	}
	return m
}

// run starts a single node, then a region of it and two others, then adds a fourth node. It deletes samples, and
// restarts a node that missed some. At the end it stops all nodes but one, and recovers the region from that node.
func (m *named) run() {
	defer m.report()
	first := m.all[0]
	region := first.cfg.Cluster
	m.nodes, first.cfg.Cluster = m.all[:1], config.ClusterFlags{}
	m.start(first)
	m.within("starting by itself", func() bool { return first.running().node.Ready() })
	m.use(first)
	m.stop(first)
	m.nodes, first.cfg.Cluster = m.all[:3], region
	m.startAll(m.nodes)
	m.settle("the founding")
	m.nodes = m.all
	m.start(m.all[3])
	m.settle("a join")
	m.use(first)
	m.admin(first, "delete_series?match[]=some")
	m.stop(m.all[3])
	time.Sleep(10 * time.Second)
	m.use(first)
	m.start(m.all[3])
	m.settle("the return")

	for _, n := range m.all[1:] {
		m.stop(n)
	}
	m.within("the loss of the voters", func() bool {
		return first.running().do(context.Background(), http.MethodPost, "/api/v1/cluster/recover?confirm=true", nil).Code == http.StatusOK
	})
	m.stop(first)
	m.end()
}

// use sends samples to a node, also from an HA replica, and pushes a group. Then it writes a part and a snapshot.
func (m *named) use(n *simNode) {
	m.put(n, time.Now(), 1)
	if pair := (&scraper{fleet: m.fleet, name: "a"}); !pair.send(context.Background(), n, time.Now().UnixMilli()) {
		m.fail("a replica's samples are refused")
	}
	for _, request := range []string{"PUT /metrics/job/a", "POST /api/v1/admin/storage/flush", "POST /api/v1/admin/tsdb/snapshot"} {
		method, url, _ := strings.Cut(request, " ")
		if w := n.running().do(context.Background(), method, url, strings.NewReader("pushed 1\n")); w.Code/100 != 2 {
			m.fail("%s: %d %s", request, w.Code, w.Body)
		}
	}
}
