package node

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// inPushCluster runs a test with three nodes, once a job with the target label env="prod" has scraped the push port.
func inPushCluster(t *testing.T, test func(*testing.T, *pushSimulation)) {
	bubble.Test(t, func(t *testing.T) {
		const plainSeed = 3 // All nodes have the same clock and protocol.
		m := newPushSimulation(t, plainSeed)
		m.nodes = m.nodes[:m.first]
		defer func() {
			m.end()
			m.report()
		}()
		m.startAll(m.nodes)
		require.True(t, m.settle("the first start"))
		time.Sleep(15 * time.Second)
		test(t, m)
	})
}

// current returns the response to an instant query.
func (m *pushSimulation) current(query string) string {
	return m.nodes[0].running().do(context.Background(), http.MethodGet, "/api/v1/query?query="+url.QueryEscape(query), nil).Body.String()
}

// Relabeling merges the series of groups with different owners. The newest push is repeated until the last group is deleted.
func TestPushedGroupsAreMergedInACluster(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	inPushCluster(t, func(t *testing.T, m *pushSimulation) {
		m.editConfig(func(text string) string {
			return strings.Replace(text, "action: drop}", "action: drop}, {regex: g, action: labeldrop}", 1)
		})
		var want []float64
		for i := range 2 * pushSimGroups {
			require.True(t, m.put(m.nodes[i%len(m.nodes)], fmt.Sprint(i%pushSimGroups), i))
			want = append(want, float64(i))
			time.Sleep(4 * pushSimInterval)
		}
		var got []float64
		samples := m.series(m.nodes[0], "sim_pushed", "job")["sim"]
		for _, s := range samples {
			got = append(got, s.v)
		}
		require.Equal(t, want, slices.Compact(got))
		require.Less(t, time.Since(time.UnixMilli(samples[len(samples)-1].t)), 2*pushSimInterval)

		for i := range pushSimGroups {
			require.Contains(t, m.current("sim_pushed"), `"job":"sim"`)
			require.True(t, m.delete(m.nodes[0], fmt.Sprint(i)))
		}
		time.Sleep(time.Second)
		require.NotContains(t, m.current("sim_pushed"), `"job":"sim"`)
	})
}

// Idle groups lose the labels of a job that was removed while all nodes were stopped, but not those of a job without targets.
func TestPushJobIsRemovedWhileAClusterIsStopped(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	inPushCluster(t, func(t *testing.T, m *pushSimulation) {
		m.eachGroup("idle", func(group string) { m.put(m.nodes[0], group, 1) })
		restartWith := func(jobName string) {
			for _, n := range m.nodes {
				m.stop(n)
			}
			text := fmt.Sprintf("scrape_configs: [{job_name: %s, honor_labels: true}]\nbarograph: {push: {interval: %s}}", jobName, pushSimInterval)
			require.NoError(t, os.WriteFile(m.nodes[0].cfg.ConfigFile, []byte(text), 0o600))
			m.startAll(m.nodes)
			require.True(t, m.settle("a restart"))
			time.Sleep(10 * pushSimInterval)
		}
		all := fmt.Sprintf(`,"%d"]`, pushSimGroups)

		restartWith("gateway")
		require.Contains(t, m.current(`count(sim_pushed{env="prod"})`), all)
		require.Contains(t, m.current(`count(sim_pushed)`), all)

		restartWith("other")
		require.Contains(t, m.current(`count(sim_pushed{env=""})`), all)
		require.Contains(t, m.current(`count(sim_pushed)`), all)
	})
}
