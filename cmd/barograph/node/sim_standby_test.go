package node

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/ingest/standby/source"
	"github.com/barograph-db/barograph/ingest/standby/wire"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var simCatalog = flag.Bool("sim.catalog", false, "run a simulation with rule groups and pushed groups in this process, and print its history")

// simulateCatalog runs a scenario in a process of its own.
func simulateCatalog(t *testing.T, scenario func(*testing.T)) {
	if *simCatalog {
		bubble.Test(t, scenario)
		return
	}
	t.Parallel()
	apart(t, t.Name(), simLimit, "-sim.catalog")
}

// call sends a request to the last node, and requires it to succeed.
func (m *simulation) call(method, path, body string) string {
	m.t.Helper()
	w := m.nodes[len(m.nodes)-1].running().do(m.t.Context(), method, path, strings.NewReader(body))
	require.Less(m.t, w.Code, 300, "%s %s: %s", method, path, w.Body)
	return w.Body.String()
}

func (m *simulation) instant(expr string) string {
	m.t.Helper()
	return m.call(http.MethodGet, "/api/v1/query?query="+url.QueryEscape(expr), "")
}

// setRule stores a group that records a constant under the group's name.
func (m *simulation) setRule(name string, v int) {
	m.t.Helper()
	m.call(http.MethodPost, "/config/v1/rules/team", fmt.Sprintf("{name: %s, interval: 5s, rules: [{record: %[1]s, expr: vector(%d)}]}", name, v))
}

// requireWritten checks which values the metrics were given in the last 20 seconds; 0 means none.
func (m *simulation) requireWritten(want map[string]int) {
	m.t.Helper()
	for name, v := range want {
		text := `"result":[]`
		if v != 0 {
			text = fmt.Sprintf(`,"%d"]}]`, v)
		}
		require.Contains(m.t, m.instant("min_over_time("+name+"[20s])"), text, name)
	}
}

// changeRole promotes or demotes a cluster, and starts its nodes again, as the command does when they ask for it.
func (m *simulation) changeRole(action string) {
	m.t.Helper()
	before := m.takeAll()
	w := before[0].do(m.t.Context(), http.MethodPost, "/api/v1/cluster/"+action, nil)
	if w.Code != http.StatusOK {
		m.fail("%s: %s", action, w.Body)
		for _, p := range before {
			p.cancel()
		}
	}
	m.restartInNewRole(before)
	require.True(m.t, m.settle(action))
}

func (m *simulation) takeAll() (all []*process) {
	for _, n := range m.nodes {
		all = append(all, n.take())
	}
	return all
}

// restartInNewRole starts each node again when its process has ended.
func (m *simulation) restartInNewRole(before []*process) {
	var all sync.WaitGroup
	for i, p := range before {
		all.Go(func() {
			if err := <-p.done; !errors.Is(err, ErrRestart) {
				m.fail("%s does not restart: %v", m.nodes[i].name, err)
			}
			p.cancel()
			m.net.Kill(m.nodes[i].name)
			m.start(m.nodes[i])
		})
	}
	all.Wait()
}

func (m *simulation) configureAll(text string) {
	file := filepath.Join(m.t.TempDir(), "barograph.yml")
	require.NoError(m.t, os.WriteFile(file, []byte("barograph: {"+quiet+", push: {interval: 5s}, "+text+"}"), 0o600))
	for _, n := range m.nodes {
		n.cfg.ConfigFile = file
	}
}

func (m *simulation) follow(primary *simulation) {
	var urls []string
	for _, n := range primary.nodes {
		urls = append(urls, fmt.Sprintf("'http://%s:11013'", m.net.Host(n.name).IP()))
	}
	m.configureAll("follow: {every: 5s, urls: [" + strings.Join(urls, ", ") + "]}")
}

// TestPromotedStandbyHasTheGroups loses a primary. Its standby then evaluates the rules of the API and repeats the pushed
// groups, as they were last. The groups that change there come back with the failback.
func TestPromotedStandbyHasTheGroups(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		c := newCopied(t, 1)
		defer c.end()
		first, second := c.region, c.copy
		first.configureAll("")
		second.follow(first)
		first.startAll(first.nodes)
		second.startAll(second.nodes)
		require.True(t, first.settle("the first start") && second.settle("the first start"))

		for _, name := range []string{"kept", "edited", "removed", "late"} {
			first.setRule("rule_"+name, 1)
			first.call(http.MethodPut, "/metrics/job/"+name, "push_"+name+" 1\n")
		}
		first.call(http.MethodPost, "/config/v1/rules/team", "{name: alerts, interval: 5s, rules: [{alert: Long, expr: push_kept, for: 70s}]}")
		time.Sleep(75 * time.Second)
		first.setRule("rule_edited", 2)
		first.call(http.MethodPut, "/metrics/job/edited", "push_edited{new=\"series\"} 2\n")
		first.call(http.MethodDelete, "/config/v1/rules/team/rule_removed", "")
		first.call(http.MethodDelete, "/metrics/job/removed", "")
		time.Sleep(25 * time.Second)
		require.Contains(t, first.call(http.MethodGet, "/api/v1/alerts", ""), `"state":"firing"`)

		rng := rand.New(rand.NewPCG(1, 1))
		first.kill(rng, 100, first.nodes...)
		second.kill(rng, 0, second.nodes...) // The standby has the groups on disk.
		second.startAll(second.nodes)
		require.True(t, second.settle("a power loss"))
		time.Sleep(20 * time.Second)
		second.requireWritten(map[string]int{"rule_kept": 0, "push_kept": 0})

		second.changeRole("promote")
		for began := time.Now(); !strings.Contains(second.call(http.MethodGet, "/api/v1/alerts", ""), `"state"`); time.Sleep(time.Second) {
			require.Less(t, time.Since(began), 2*time.Minute)
		}
		require.Contains(t, second.call(http.MethodGet, "/api/v1/alerts", ""), `"state":"firing"`, "the alert is not pending again")
		time.Sleep(80 * time.Second) // Rules wait a minute for senders.
		want := map[string]int{
			"rule_kept": 1, "rule_edited": 2, "rule_removed": 0, "rule_late": 1,
			"push_kept": 1, "push_edited": 2, "push_removed": 0, "push_late": 1,
		}
		second.requireWritten(want)

		second.setRule("rule_added", 3)
		second.call(http.MethodPut, "/metrics/job/added", "push_added 3\n")
		second.call(http.MethodDelete, "/config/v1/rules/team/rule_late", "")
		second.call(http.MethodDelete, "/metrics/job/late", "")
		want["rule_added"], want["push_added"], want["rule_late"], want["push_late"] = 3, 3, 0, 0
		first.follow(second)
		first.startAll(first.nodes)
		require.True(t, first.settle("the return as a standby"))
		time.Sleep(20 * time.Second)
		var yielding sync.WaitGroup
		former := second.takeAll()
		yielding.Go(func() { second.restartInNewRole(former) })
		first.changeRole("promote")
		yielding.Wait()
		time.Sleep(90 * time.Second) // After their outage, rules wait a minute for buffered samples.
		first.requireWritten(want)

		first.call(http.MethodDelete, "/config/v1/rules/team/rule_added", "")
		time.Sleep(10 * time.Second)
		rules := second.call(http.MethodGet, "/config/v1/rules", "")
		require.Contains(t, rules, "rule_kept")
		require.NotContains(t, rules, "rule_added", "the demoted cluster mirrors the groups again")
	})
}

// TestClusterFromOneSnapshot forms a new cluster from the snapshot of a node that had only some of the shards.
func TestClusterFromOneSnapshot(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		c := newCopied(t, 1)
		defer c.end()
		old, fresh := c.region, c.copy
		old.configureAll("")
		fresh.configureAll("")
		for _, n := range old.nodes {
			n.cfg.Cluster.ReplicationFactor = 2
		}
		old.startAll(old.nodes)
		require.True(t, old.settle("the first start"))
		old.setRule("rule_kept", 1)
		var pushed strings.Builder
		for i := range 50 {
			fmt.Fprintf(&pushed, "push_kept{i=\"%d\"} 2\n", i)
		}
		old.call(http.MethodPut, "/metrics/job/kept", pushed.String())
		time.Sleep(10 * time.Second)

		var snapshots []*catalog.Snapshot
		for i, n := range old.nodes {
			w := n.running().do(t.Context(), http.MethodPost, "/api/v1/admin/tsdb/snapshot", nil)
			dir := filepath.Join(n.cfg.Storage.Path, snapshotsDir, snapshotName(t, w.Body.String()))
			s, err := catalog.ReadSnapshot(n.mem, dir)
			require.NoError(t, err)
			require.Equal(t, []string{"region", n.name}, []string{s.ClusterName, s.NodeName})
			snapshots = append(snapshots, s)
			_, err = vfs.Clone(n.mem, fresh.nodes[i].mem, dir, fresh.nodes[i].cfg.Storage.Path)
			require.NoError(t, err)
		}
		require.Empty(t, catalog.MissingShards(snapshots[:2]...))
		missing := catalog.MissingShards(snapshots[0])
		require.Len(t, missing, 1)
		for _, n := range old.nodes {
			old.stop(n)
		}

		fresh.startAll(fresh.nodes)
		time.Sleep(20 * time.Second)
		problems := func() string { return fresh.call(http.MethodGet, "/api/v1/status/problems", "") }
		require.Contains(t, problems(), "run barograph import with all these directories", "each node is on its own snapshot")
		for i, n := range fresh.nodes {
			if fresh.stop(n); i > 0 {
				require.NoError(t, errors.Join(n.mem.RemoveAll(n.cfg.Storage.Path), n.mem.MkdirAll(n.cfg.Storage.Path, 0o700)))
			}
		}
		time.Sleep(10 * time.Second)
		fresh.startAll(fresh.nodes)
		require.True(t, fresh.settle("the start on one snapshot"))
		time.Sleep(30 * time.Second)
		require.Contains(t, problems(), `"shards-missing"`)
		require.Contains(t, problems(), missing[0].Shards.String())
		fresh.requireWritten(map[string]int{"rule_kept": 1, "push_kept": 0}) // The pushed group waits for its other series.

		fresh.call(http.MethodPost, catalog.Path, string((&catalog.Catalog{Snapshots: snapshots[1:2]}).Encode()))
		time.Sleep(20 * time.Second)
		require.NotContains(t, problems(), `"shards-missing"`)
	})
}

// TestCatalogImportIntoACluster brings back groups that were deleted by mistake. Their owners are other nodes.
func TestCatalogImportIntoACluster(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		f := newFleet(t, 1, shape{nodes: 3, factor: 3})
		m := &simulation{fleet: f, seed: 1}
		defer m.report()
		defer m.end()
		m.configureAll("")
		m.startAll(m.nodes)
		require.True(t, m.settle("the first start"))
		want := map[string]int{"rule_kept": 1}
		m.setRule("rule_kept", 1)
		for i := 1; i <= 6; i++ {
			m.call(http.MethodPut, fmt.Sprint("/metrics/job/j", i), fmt.Sprintf("push_%d %[1]d\n", i))
			want[fmt.Sprint("push_", i)] = i
		}
		snapshot := func() *catalog.Catalog {
			name := snapshotName(t, m.call(http.MethodPost, "/api/v1/admin/tsdb/snapshot", ""))
			c, err := catalog.ReadSnapshotCatalog(m.nodes[2].mem, filepath.Join(m.nodes[2].cfg.Storage.Path, snapshotsDir, name))
			require.NoError(t, err)
			return c
		}
		saved := snapshot()

		time.Sleep(10 * time.Second)
		m.call(http.MethodDelete, "/config/v1/rules/team", "")
		for i := 2; i <= 6; i++ {
			m.call(http.MethodDelete, fmt.Sprint("/metrics/job/j", i), "")
		}
		time.Sleep(10 * time.Second)
		response := m.call(http.MethodPost, catalog.Path, string(saved.Encode()))
		require.Contains(t, response, `"ruleGroups":{"added":1,"skipped":0,"rejected":0},"pushedGroups":{"added":5,"skipped":1,"rejected":0}`)
		time.Sleep(30 * time.Second)
		m.requireWritten(want)

		// Without a quorum, a node's groups may be outdated. It gives them to no standby, but still takes a snapshot.
		m.stop(m.nodes[0])
		m.stop(m.nodes[1])
		request := (&wire.Request{Catalog: &catalog.Digests{}}).Append(nil)
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, source.Path, bytes.NewReader(request))
		r.Header = source.Standby{}.Header()
		m.nodes[2].running().handler.ServeHTTP(w, r)
		require.Equal(t, http.StatusServiceUnavailable, w.Code)
		require.Equal(t, saved.Digests(), snapshot().Digests())
	})
}
