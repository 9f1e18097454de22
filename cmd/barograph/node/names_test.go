package node

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// TestGoldenNames lists the names that nodes share with other versions: files on disk, which a later version opens, and
// names in messages to nodes of another version. A change to the golden file can break both. Old names must be
// understood for as long as any supported version uses them.
func TestGoldenNames(t *testing.T) {
	var b strings.Builder
	bubble.Test(t, func(t *testing.T) {
		m := newNames(t)
		names, files := m.run()
		for _, list := range []struct {
			of    string
			names []string
		}{
			{"methods of RPC", names.Methods},
			{"connections of other protocols", names.Connections},
			{"states that nodes agree upon", names.States},
			{"facts told by gossip", names.GossipKeys},
			{"files and folders in the data directory, but for Pebble's own; N is any number", files},
		} {
			require.NotEmpty(t, list.names, list.of)
			fmt.Fprintf(&b, "# %s\n%s\n\n", list.of, strings.Join(list.names, "\n"))
		}
	})
	golden.Equal(t, "testdata/names.txt", b.String())
}

// named are simulated nodes that record the names of their files.
type named struct {
	*moves
	sync.Mutex
	files map[string]bool
}

func newNames(t *testing.T) *named {
	m := &named{moves: newMoves(t), files: map[string]bool{}}
	for name, text := range map[string]string{
		"barograph.yml": "rule_files: ['*.rules']\nbarograph: {self_scrape: {enabled: false}, ha: {enabled: true, cluster_label: i}}",
		"some.rules":    "groups: [{name: a, interval: 2s, rules: [{record: b, expr: 1}]}]",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(m.all[0].cfg.ConfigFile), name), []byte(text), 0o600))
	}
	for _, n := range m.all {
		n.touched = func(path string) { m.made(n, path) }
		n.cfg.Cluster.ReplicationFactor = 3 // One node may be down.
	}
	return m
}

var (
	numbers   = regexp.MustCompile(`[0-9]+`)
	snapshots = regexp.MustCompile(`^snapshots/[^/]+`)
	ofPebble  = regexp.MustCompile(`/(LOCK|(MANIFEST|OPTIONS)-N|N\.(log|sst)|marker\..*|temporary\..*)$`)
)

func (m *named) made(n *simNode, path string) {
	name, err := filepath.Rel(n.cfg.Storage.Path, path)
	if err != nil || name == "." || strings.HasPrefix(name, "..") {
		return
	}
	name = numbers.ReplaceAllString(snapshots.ReplaceAllString(name, "snapshots/TIME-RANDOM"), "N")
	if !ofPebble.MatchString(name) {
		m.Lock()
		defer m.Unlock()
		m.files[name] = true
	}
}

// run starts a single node, then a region of it and two others, then adds a fourth node. It deletes samples, and
// restarts a node that missed some. At the end it stops all nodes but one, and recovers the region from that node.
func (m *named) run() (shared cluster.Names, files []string) {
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

	var members []*cluster.Cluster
	for _, n := range m.all {
		members = append(members, n.running().node.cluster())
	}
	for _, n := range m.all[1:] {
		m.stop(n)
	}
	m.within("the loss of the voters", func() bool {
		return first.running().do(context.Background(), http.MethodPost, "/api/v1/cluster/recover?confirm=true", nil).Code == http.StatusOK
	})
	m.stop(first)
	m.end()
	for _, n := range m.all { // Find the files that were written past the simulated disk.
		require.NoError(m.t, filepath.WalkDir(n.cfg.Storage.Path, func(path string, _ fs.DirEntry, err error) error {
			m.made(n, path)
			return err
		}))
	}
	var facts []string
	for _, c := range members { // No node has all facts, and a node that leaves publishes one more.
		shared = c.Names()
		facts = append(facts, shared.GossipKeys...)
	}
	slices.Sort(facts)
	shared.GossipKeys = slices.Compact(facts)
	m.Lock()
	defer m.Unlock()
	return shared, slices.Sorted(maps.Keys(m.files))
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
