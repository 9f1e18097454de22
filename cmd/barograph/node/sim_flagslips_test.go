package node

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// slipCluster has three replicas, and a follower that is restarted with a mistake.
type slipCluster struct {
	*simulation
	victim  *simNode
	others  []*simNode
	written int
}

func withSlipCluster(t *testing.T, play func(*slipCluster)) { withSlipClusterOf(t, 3, play) }

func withSlipClusterOf(t *testing.T, nodes int, play func(*slipCluster)) {
	bubble.Test(t, func(t *testing.T) {
		s := newScenario(t, nodes, 3)
		file := "{scrape_configs: [{job_name: a}], barograph: {self_scrape: {enabled: false}}}"
		require.NoError(t, os.WriteFile(s.nodes[0].cfg.ConfigFile, []byte(file), 0o600))
		for _, n := range s.nodes {
			n.cfg.Cluster.Region, n.cfg.Cluster.Zone, n.cfg.Cluster.Shards = "eu", "zone-"+n.name, 16
			require.NoError(t, n.cfg.Storage.Retention.Set("1y"))
		}

		s.run(func(m *simulation) {
			i := slices.IndexFunc(m.nodes, func(n *simNode) bool {
				status, err := n.running().status()
				return err == nil && status.Leader != status.Self
			})
			c := &slipCluster{simulation: m, victim: m.nodes[i], others: slices.Delete(slices.Clone(m.nodes), i, i+1)}
			c.writeTo(c.victim)
			for _, n := range m.nodes {
				require.NoError(t, n.request(http.MethodPost, "/api/v1/admin/storage/flush", "", nil))
			}
			play(c)
		})
	})
}

// writeTo adds current samples, and some that the default retention would delete.
func (c *slipCluster) writeTo(n *simNode) {
	var body strings.Builder
	for i := range 40 {
		c.written++
		fmt.Fprintf(&body, "kept{n=\"%d\"} 1 %d\n", c.written, time.Now().AddDate(0, 0, -100*(i%2)).UnixMilli())
	}
	require.NoError(c.t, n.request(http.MethodPost, "/api/v1/import/prometheus", body.String(), nil))
}

// requireNothingLost asks every node, each of which reads its own replica once the cluster has settled.
func (c *slipCluster) requireNothingLost() {
	require.True(c.t, c.settle("the correction"))
	time.Sleep(10 * time.Second)
	for _, n := range c.nodes {
		body := c.bodyOf(n, "/api/v1/query?query=sum(count_over_time(kept[200d]))")
		require.Contains(c.t, body, fmt.Sprintf(`,"%d"]`, c.written), n.name)
		require.NotContains(c.t, body, "warnings", n.name)
	}
}

// requireRefusal starts the victim, which must exit without having changed its disk.
func (c *slipCluster) requireRefusal(text string) {
	before := c.victim.mem.String()
	require.ErrorContains(c.t, c.runUntilExit(c.victim), text)
	require.Equal(c.t, before, c.victim.mem.String())
}

func TestMemberRestartsWithAMistake(t *testing.T) {
	testenv.NoRace(t)
	testenv.Long(t)
	for name, slip := range map[string]struct {
		edit func(*Config)
		// At most one of these is set. unready is the reason of /-/ready?whole=true.
		refusal, problem, unready string
	}{
		"no cluster flags":  {edit: func(c *Config) { c.Cluster = config.ClusterFlags{} }, refusal: "start it once with --cluster.detach"},
		"no name":           {edit: func(c *Config) { c.Cluster.Name = "" }, refusal: "require --cluster.name"},
		"another name":      {edit: func(c *Config) { c.Cluster.Name = "smi" }, problem: "cluster-renamed"},
		"no zone":           {edit: func(c *Config) { c.Cluster.Zone = "" }, problem: "zones-differ"},
		"another zone":      {edit: func(c *Config) { c.Cluster.Zone = "Zone-n2" }, problem: "zones-differ"},
		"no region":         {edit: func(c *Config) { c.Cluster.Region = "" }, problem: "node-region"},
		"another region":    {edit: func(c *Config) { c.Cluster.Region = "us" }, problem: "node-region"},
		"no factor":         {edit: func(c *Config) { c.Cluster.ReplicationFactor = 0 }},
		"another factor":    {edit: func(c *Config) { c.Cluster.ReplicationFactor = 1 }, problem: "factor-differs"},
		"no path":           {edit: func(c *Config) { c.Storage.Path, _ = filepath.Abs("data") }, unready: "Do not stop or replace another node yet"},
		"another path":      {edit: func(c *Config) { c.Storage.Path += "2" }, unready: "Do not stop or replace another node yet"},
		"no retention":      {edit: func(c *Config) { c.Storage.Retention.Raw = 0 }, problem: "retention-recorded"},
		"another retention": {edit: func(c *Config) { c.Storage.Retention.Raw = config.Duration(oneDay) }, problem: "retention-shortened"},
		"no file":           {edit: func(c *Config) { c.ConfigFile = "" }, problem: "config-differs"},
		"another file":      {edit: func(c *Config) { c.ConfigFile = "other.yml" }, problem: "config-differs"},
		"a missing file":    {edit: func(c *Config) { c.ConfigFile += ".old" }, refusal: "no such file"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			require.NoError(t, os.WriteFile("other.yml", []byte("scrape_configs: [{job_name: b}]"), 0o600))
			withSlipCluster(t, func(c *slipCluster) {
				n, right := c.victim, c.victim.cfg
				c.stop(n)
				slip.edit(&n.cfg)
				require.NoError(t, os.MkdirAll(n.cfg.Storage.Path, 0o700)) // The active queries are on the machine's disk.
				if slip.refusal != "" {
					c.requireRefusal(slip.refusal)
				} else {
					c.start(n)
					c.awaitSymptom(slip.problem, slip.unready)
					time.Sleep(2 * time.Minute)
					c.writeTo(c.others[0])
					c.stop(n)
				}

				n.cfg = right
				c.start(n)
				c.requireNothingLost()
			})
		})
	}
}

func (c *slipCluster) awaitSymptom(problem, unready string) {
	switch {
	case problem != "":
		time.Sleep(time.Minute) // config-differs takes five minutes.
		c.awaitBody(c.victim, "/api/v1/status/problems", `"`+problem+`"`)
	case unready != "":
		c.awaitBody(c.victim, "/-/ready?whole=true", unready)
	default:
		c.requireNothingLost()
		c.awaitBody(c.victim, "/api/v1/status/problems", `"problems":[]`)
		c.awaitBody(c.victim, "/api/v1/cluster/status", `"replicationFactor":3`)
	}
}

func TestDetachedMemberRejoins(t *testing.T) {
	testenv.NoRace(t)
	for _, onPurpose := range []bool{false, true} {
		withSlipCluster(t, func(c *slipCluster) {
			n, right := c.victim, c.victim.cfg
			c.stop(n)
			n.cfg.Cluster = config.ClusterFlags{Detach: onPurpose}
			if !onPurpose {
				c.net.Partition([]string{n.name}, []string{c.others[0].name, c.others[1].name})
			}

			for range 2 { // The second start asks nobody.
				c.start(n)
				c.awaitBody(n, "/-/ready", "is ready")
				c.net.Partition()
				require.Equal(t, !onPurpose, strings.Contains(c.problemsOf(n), "node-detached"))
				require.NotContains(t, c.problemsOf(n), "roll back")
				require.NoError(t, n.request(http.MethodPost, `/api/v1/admin/tsdb/delete_series?match[]=kept{n="1"}`, "", nil))
				c.writeTo(n)
				c.writeTo(c.others[0])
				c.stop(n)
				n.cfg.Cluster.Detach = false
			}

			n.cfg = right
			c.start(n)
			c.requireNothingLost()
		})
	}
}

func TestRejoinSavesTheSamplesOfForeignShards(t *testing.T) {
	testenv.NoRace(t)
	testenv.Long(t)
	withSlipClusterOf(t, 4, func(c *slipCluster) {
		n := c.victim
		right := n.cfg
		snapshots := filepath.Join(right.Storage.Path, "snapshots")
		c.stop(n)
		n.cfg.Cluster = config.ClusterFlags{Detach: true}
		c.start(n)
		c.awaitBody(n, "/-/ready", "is ready")
		var body strings.Builder
		for i := range 100 {
			fmt.Fprintf(&body, "detached{n=\"%d\"} 1\n", i)
		}
		require.NoError(t, n.request(http.MethodPost, "/api/v1/import/prometheus", body.String(), nil))
		c.stop(n)

		n.cfg = right
		n.cfg.dropHold = 10 * time.Second
		for _, fails := range []bool{true, false, false} {
			n.refusesSnapshots.Store(fails)
			c.start(n)
			c.requireNothingLost()
			time.Sleep(6 * n.cfg.dropHold)
			c.stop(n)
		}

		names, err := n.mem.List(snapshots)
		require.NoError(t, err)
		require.Len(t, names, 1)
		n.cfg.Cluster = config.ClusterFlags{}
		n.cfg.Storage.Path = filepath.Join(snapshots, names[0])
		require.NoError(t, os.MkdirAll(n.cfg.Storage.Path, 0o700)) // The active queries are on the machine's disk.
		c.start(n)
		c.awaitBody(n, "/api/v1/query?query=count(last_over_time(detached[1d]))", `,"100"]`)
	})
}

func TestRemovedMemberStartsStandalone(t *testing.T) {
	testenv.NoRace(t)
	withSlipCluster(t, func(c *slipCluster) {
		c.stop(c.victim)
		time.Sleep(time.Second)
		c.clusterCommand(c.others[0], "remove?node="+c.victim.name, http.StatusOK)
		c.awaitBody(c.others[0], "/api/v1/status/problems", "too-few-nodes")

		c.victim.cfg.Cluster = config.ClusterFlags{}
		c.start(c.victim)
		c.awaitBody(c.victim, "/api/v1/status/problems", `"problems":[]`)
	})
}

func TestOnlyMemberStartsWithoutItsFlags(t *testing.T) {
	testenv.NoRace(t)
	bubble.Test(t, func(t *testing.T) {
		newScenario(t, 1, 1).run(func(m *simulation) {
			n := m.nodes[0]
			flags := n.cfg.Cluster
			restart := func(with config.ClusterFlags, want string) {
				m.stop(n)
				n.cfg.Cluster = with
				m.startServing(n)
				m.awaitBody(n, "/api/v1/status/problems", want)
			}

			for range 2 {
				restart(config.ClusterFlags{}, "node-detached")
				require.True(t, upgradeOf(n).Finalized, "no earlier release can open this directory")
			}
			restart(flags, `"problems":[]`)
			restart(config.ClusterFlags{Detach: true}, `"problems":[]`)
		})
	})
}

func TestUndrain(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	withSlipCluster(t, func(c *slipCluster) {
		for _, lasts := range []time.Duration{0, time.Second, time.Minute, overDropHold} {
			c.clusterCommand(c.others[0], "drain?node="+c.victim.name, http.StatusOK)
			time.Sleep(lasts)
			c.writeTo(c.others[0])
			if lasts >= time.Minute {
				require.Contains(t, c.problemsOf(c.others[0]), "barograph cluster undrain "+c.victim.name)
			}

			for range 2 {
				c.clusterCommand(c.others[0], "undrain?node="+c.victim.name, http.StatusOK)
			}
			c.requireNothingLost()
			require.Zero(t, c.metric(c.victim, "barograph_cluster_thin_shards"))
		}
	})
}

func TestOnlyACrashLogsWarnings(t *testing.T) {
	testenv.NoRace(t)
	withSlipCluster(t, func(c *slipCluster) {
		warnings := func() []string {
			c.mu.Lock()
			defer c.mu.Unlock()
			return slices.DeleteFunc(slices.Clone(c.mu.history), func(line string) bool {
				return !strings.Contains(line, "level=WARN") && !strings.Contains(line, "level=ERROR")
			})
		}
		for _, n := range c.nodes {
			c.stop(n)
			time.Sleep(20 * time.Second)
			c.start(n)
			c.requireNothingLost()
		}
		require.Empty(t, warnings())

		c.kill(c.faults, 100, c.victim)
		time.Sleep(20 * time.Second)
		require.Contains(t, strings.Join(warnings(), "\n"), "Lost the write stream")
	})
}

func TestOnlyAReplacementJoinsWithoutAJoinAddress(t *testing.T) {
	testenv.NoRace(t)
	withSlipCluster(t, func(c *slipCluster) {
		n := c.victim
		c.stop(n)
		time.Sleep(time.Minute)
		n.cfg.Cluster.Join = []string{n.cfg.Cluster.AdvertiseHost + ":11015"}
		n.cfg.Name, n.cfg.Storage.Path = "stranger", t.TempDir()
		c.start(n)
		time.Sleep(time.Minute)
		c.awaitBody(n, "/-/ready", "It ignores the cluster of")

		c.stop(n)
		n.cfg.Name, n.cfg.Storage.Path = n.name, t.TempDir()
		c.start(n)
		c.requireNothingLost()
	})
}
