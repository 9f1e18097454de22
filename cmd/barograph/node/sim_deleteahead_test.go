package node

import (
	"fmt"
	"math"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestDeletionAheadOfTheClock(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	runOperations(t, map[string]operation{
		"standalone":        {1, 1, (*simulation).deleteAheadAlone},
		"with a backup":     {1, 1, (*simulation).deleteAheadWithBackup},
		"with a standby":    {2, 1, (*simulation).deleteAheadWithStandby},
		"cluster":           {3, 3, (*simulation).deleteAheadInCluster},
		"unreachable shard": {3, 1, (*simulation).deleteAheadWithoutShards},
	})
}

// putAhead writes two past samples of some series, and two that are up to a minute ahead. It returns the last timestamp.
func (m *simulation) putAhead(n *simNode) time.Time {
	now := time.Now().Truncate(time.Second)
	for _, offset := range []time.Duration{-time.Minute, -time.Second, 50 * time.Second, time.Minute} {
		m.put(n, now.Add(offset), 1)
	}
	time.Sleep(seenAfter)
	return now.Add(time.Minute)
}

var samplesOfSome = "/api/v1/query?query=" + url.QueryEscape("sum(count_over_time(some[2h] offset -1h))")

// requireSamplesOfEach checks how many samples each of the series has, including those that are ahead of the clock.
func (m *simulation) requireSamplesOfEach(n *simNode, samples int) {
	m.t.Helper()
	want := `"result":[]`
	if samples > 0 {
		want = fmt.Sprintf(`,"%d"]}]`, samples*someSeries)
	}
	require.Contains(m.t, m.bodyOf(n, samplesOfSome), want)
}

func (m *simulation) requireFailedDeletion(n *simNode, form string, status int, text string) {
	m.t.Helper()
	began := time.Now()
	w := n.running().do(m.t.Context(), http.MethodPost, "/api/v1/admin/tsdb/delete_series?"+form, nil)
	require.Equal(m.t, status, w.Code, w.Body.String())
	require.Contains(m.t, w.Body.String(), text)
	require.Less(m.t, time.Since(began), 15*time.Second, "the request has waited")
}

// deleteTwice deletes the samples of putAhead, and repeats that when the error says so.
func (m *simulation) deleteTwice(n *simNode, newest time.Time) {
	m.t.Helper()
	repeat := newest.Add(time.Second)
	advice := "repeat the request after " + repeat.UTC().Format(time.RFC3339)

	// The first selector must not stop the second one.
	m.requireFailedDeletion(n, `match[]=some{i="0"}&match[]=some`, http.StatusUnprocessableEntity, advice)
	m.requireSamplesOfEach(n, 2)
	m.requireFailedDeletion(n, "match[]=some", http.StatusUnprocessableEntity, advice)
	m.requireFailedDeletion(n, fmt.Sprint("match[]=some&start=", newest.Unix(), "&end=", repeat.Unix()), http.StatusUnprocessableEntity, advice)
	m.admin(n, fmt.Sprint("delete_series?match[]=some&end=", time.Now().Unix()))
	m.admin(n, "delete_series?match[]=other")
	m.requireSamplesOfEach(n, 2)

	time.Sleep(time.Until(repeat))
	m.admin(n, "delete_series?match[]=some")
	m.requireSamplesOfEach(n, 0)
}

func (m *simulation) deleteAheadAlone() {
	n := m.standaloneNode()
	m.startServing(n)
	m.putAhead(n)
	m.requireFailedDeletion(n, "match[]=some&start=2&end=1", http.StatusBadRequest, "must not be before start")
	m.admin(n, "delete_series?match[]=some")
	m.requireSamplesOfEach(n, 0)
}

func (m *simulation) deleteAheadWithBackup() {
	n := m.standaloneNode()
	m.configureAll("")
	source := m.addBackup()
	m.startServing(n)
	backedUp := func() int {
		m.backUpNow()
		clusters, err := source.Clusters(m.t.Context())
		require.NoError(m.t, err)
		_, got := readBackup(m.t, clusters[0], math.MaxInt64, series.Always())
		return got.raw
	}

	newest := m.putAhead(n)
	require.Equal(m.t, 4*someSeries, backedUp())
	m.deleteTwice(n, newest)
	require.Zero(m.t, backedUp())
}

func (m *simulation) deleteAheadWithStandby() {
	const overAPoll = 5 * time.Second
	primary, standby := m.standaloneNode(), m.nodes[1]
	standby.cfg.Cluster, standby.cfg.ConfigFile = config.ClusterFlags{}, filepath.Join(m.t.TempDir(), "standby.yml")
	follow := strings.ReplaceAll("barograph: {follow: {every: 2s, urls: ['http://HOST:11013']}}", "HOST", m.net.Host(primary.name).IP().String())
	require.NoError(m.t, os.WriteFile(standby.cfg.ConfigFile, []byte(follow), 0o600))
	m.startServing(primary, standby)

	newest := m.putAhead(primary)
	time.Sleep(overAPoll)
	m.requireSamplesOfEach(standby, 4)
	m.deleteTwice(primary, newest)
	time.Sleep(overAPoll)
	m.requireSamplesOfEach(standby, 0)

	// A restarted primary remembers a standby that is away.
	newest = m.putAhead(primary)
	time.Sleep(overAPoll)
	m.stop(standby)
	m.stop(primary)
	m.startServing(primary)
	m.deleteTwice(primary, newest)
	m.startServing(standby)
	time.Sleep(overAPoll)
	m.requireSamplesOfEach(standby, 0)
}

func (m *simulation) deleteAheadInCluster() {
	m.startReady()
	m.deleteTwice(m.nodes[1], m.putAhead(m.nodes[0]))

	// A sample that is only slightly ahead counts as a later write.
	m.put(m.nodes[0], time.Now().Add(deletionTolerance), 1)
	m.admin(m.nodes[0], "delete_series?match[]=some")
}

func (m *simulation) deleteAheadWithoutShards() {
	m.startReady()
	m.putAhead(m.nodes[0])
	m.stop(m.nodes[2])
	time.Sleep(10 * time.Second) // The others may have to elect a leader.
	m.requireFailedDeletion(m.nodes[0], "match[]=some", http.StatusServiceUnavailable, "the search for them has failed")

	// No other replica can answer until the node has caught up with Raft.
	m.startReady()
	m.awaitBody(m.nodes[0], samplesOfSome, fmt.Sprintf(`,"%d"]}]`, 2*someSeries))
}
