package node

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// sink is a remote write receiver that remembers which series it has got.
type sink struct {
	url     string
	down    atomic.Bool
	refused atomic.Bool // A request has come while it was down.
	series  sync.Map    // by their labels, as name=value with commas
}

func newSink(t *testing.T) *sink {
	s := &sink{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || s.down.Load() {
			s.refused.Store(true)
			http.Error(w, "down for maintenance", http.StatusServiceUnavailable)
			return
		}
		var req prompb.WriteRequest
		body, err = snappy.Decode(nil, body)
		assert.NoError(t, err)
		assert.NoError(t, req.Unmarshal(body))
		for _, ts := range req.Timeseries {
			var pairs []string
			for _, l := range ts.Labels {
				pairs = append(pairs, l.Name+"="+l.Value)
			}
			s.series.Store(strings.Join(pairs, ","), true)
		}
	}))
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *sink) has(series string) bool {
	_, ok := s.series.Load("__name__=" + series)
	return ok
}

// entry returns an entry of remote_write for the sink.
func (s *sink) entry(name string) string {
	return fmt.Sprintf("{name: %s, url: '%s/write?token=hunter2', queue_config: {batch_send_deadline: 100ms}}", name, s.url)
}

// config returns a configuration that sends to the sink, with further keys under barograph.
func (s *sink) config(more string) string {
	return "remote_write: [" + s.entry("central") + "]\nbarograph: {" + quiet + ", " + more + "}"
}

type destinationStatus struct{ Name, URL, State, LastError string }

// awaitDestination waits until a destination has a state.
func (r *running) awaitDestination(name, state string) (found destinationStatus) {
	r.t.Helper()
	var text string
	defer func() {
		if r.t.Failed() {
			r.t.Logf("waited for %s to be %s, last response: %s", name, state, text)
		}
	}()
	eventually(r.t, func() bool {
		var response struct {
			Data struct{ Destinations []destinationStatus }
		}
		_, text = r.do(http.MethodGet, "/api/v1/status/remote_write", "")
		require.NoError(r.t, json.Unmarshal([]byte(text), &response), text)
		for _, found = range response.Data.Destinations {
			if found.Name == name && found.State == state {
				return true
			}
		}
		return false
	})
	require.NotContains(r.t, text, "hunter2")
	return found
}

func (r *running) storeSample(series string) {
	r.t.Helper()
	resp, text := r.do(http.MethodPost, "/api/v1/import/prometheus", series+" 1\n")
	require.Equal(r.t, http.StatusOK, resp.StatusCode, text)
}

func (r *running) reloadWith(text string) {
	r.t.Helper()
	require.NoError(r.t, os.WriteFile(r.node.cfg.ConfigFile, []byte(text), 0o600))
	require.NoError(r.t, r.node.Reload())
}

// A new data directory sends at once, and follows reloads.
func TestRemoteWriteFollowsReloads(t *testing.T) {
	t.Parallel()
	s := newSink(t)
	r := start(t, testConfig(t, "global: {external_labels: {dc: a}}\n"+s.config("")))
	r.storeSample("first")
	eventually(t, func() bool { return s.has("first,dc=a") })
	require.Equal(t, s.url+"/write", r.awaitDestination("central", "sending").URL)
	_, shown := r.do(http.MethodGet, "/api/v1/status/config", "")
	require.NotContains(t, shown, "hunter2")

	r.reloadWith("global: {external_labels: {dc: b}}\n" + s.config(""))
	r.storeSample("second")
	eventually(t, func() bool { return s.has("second,dc=b") })

	r.reloadWith(s.config("remote_write: {enabled: false}"))
	r.awaitDestination("central", "disabled")
	r.problem("")
	_, metrics := r.do(http.MethodGet, "/metrics", "")
	require.NotContains(t, metrics, `destination="central"`, "the sender has dropped it")
}

func TestBacklogOfARemovedEntryIsAProblem(t *testing.T) {
	t.Parallel()
	const withoutEntry = "barograph: {" + quiet + "}"
	s := newSink(t)
	r := start(t, testConfig(t, s.config("")))
	r.awaitDestination("central", "sending")

	r.reloadWith(withoutEntry)
	r.storeSample("meanwhile")
	r.reloadWith(withoutEntry) // The sender asks for writes at once, instead of in half a minute.
	require.Contains(t, r.problem("remote-write-removed").Text, "The entry for central has gone")

	r.reloadWith(s.config(""))
	eventually(t, func() bool { return s.has("meanwhile") })
	r.problem("")
}

// Entries that can't be used are problems, and disturb neither the start, nor a reload, nor the other entries.
func TestRemoteWriteLeavesOutUnusableEntries(t *testing.T) {
	t.Parallel()
	s, late := newSink(t), newSink(t)
	entries := func(more string) string {
		return "remote_write: [" + s.entry("central") + ", " + more + "]\nbarograph: {" + quiet + "}"
	}
	cfg := testConfig(t, entries("{name: typo, url: '"+late.url+"', timeout: 1s}"))
	r := start(t, cfg)
	require.Regexp(t, `"typo" of remote_write is left out on test: line 1: .*timeout`, r.problem("remote-write-unusable").Text)
	r.storeSample("first")
	eventually(t, func() bool { return s.has("first") })

	r.reloadWith(entries(strings.Replace(late.entry("late"), "{", "{authorization: {credentials_file: token}, ", 1)))
	require.Contains(t, r.awaitDestination("late", "unusable").LastError, "credentials_file")
	require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(cfg.ConfigFile), "token"), []byte("hunter2"), 0o600))
	r.awaitDestination("late", "sending")
	r.storeSample("second")
	eventually(t, func() bool { return late.has("second") })

	r.reloadWith("global: {external_labels: {dc: a}}\n" + entries("{name: loop, url: '"+r.url+"/api/v1/write', queue_config: {batch_send_deadline: 100ms}}"))
	r.storeSample("third")
	require.Contains(t, r.awaitDestination("loop", "unusable").LastError, "this cluster itself")
	require.Contains(t, r.problem("remote-write-unusable").Text, `"loop"`)
	require.Empty(t, r.values(`third{dc="a"}[1h]`))
}

// Nothing that descends from a data directory of an earlier release sends until that is enabled.
func TestRemoteWriteIsOffAfterAnUpgrade(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := newSink(t)
	cfg := testConfig(t, "barograph: {"+quiet+"}")
	cfg.createAs020 = true
	require.NoError(t, start(t, cfg).stop())
	require.NoError(t, os.WriteFile(cfg.ConfigFile, []byte(s.config("")), 0o600))
	cfg.createAs020 = false
	isOff := func(r *running) *running {
		r.awaitDestination("central", "disabled")
		require.Contains(t, r.problem("remote-write-off").Mend, "barograph.remote_write.enabled")
		return r
	}
	for range 2 {
		require.NoError(t, isOff(start(t, cfg)).stop())
	}
	cfg.Cluster = clusterOfOne("old")
	r := isOff(start(t, cfg))
	r.storeSample("before")

	joins := testConfig(t, s.config(""))
	joins.Name, joins.Cluster = "new", clusterOfOne("old")
	joins.Cluster.Join = []string{cfg.Cluster.GossipAddress}
	other := isOff(start(t, joins))

	for _, n := range []*running{r, other} {
		n.reloadWith(s.config("remote_write: {enabled: true}"))
	}
	other.awaitDestination("central", "sending")
	eventually(t, func() bool { // Shards are moving, and a write may have to be repeated.
		r.do(http.MethodPost, "/api/v1/import/prometheus", "after 1\n")
		return s.has("after")
	})
	require.False(t, s.has("before"))
}

// A snapshot is started for a rollback or a drill, so it does not send until that is enabled.
func TestRemoteWriteIsOffOnASnapshot(t *testing.T) {
	t.Parallel()
	s := newSink(t)
	cfg := testConfig(t, s.config(""))
	cfg.Web.EnableAdminAPI = true
	r := start(t, cfg)
	r.awaitDestination("central", "sending")
	_, response := r.do(http.MethodPost, "/api/v1/admin/tsdb/snapshot", "")
	require.NoError(t, r.stop())

	restored := testConfig(t, s.config(""))
	require.NoError(t, os.Rename(filepath.Join(cfg.Storage.Path, snapshotsDir, snapshotName(t, response)), restored.Storage.Path))
	r = start(t, restored)
	r.awaitDestination("central", "disabled")
	r.problem("remote-write-off")
}

// A standalone node that becomes a cluster keeps sending, and keeps its backlog.
func TestRemoteWriteContinuesInACluster(t *testing.T) {
	t.Parallel()
	s := newSink(t)
	s.down.Store(true)
	cfg := testConfig(t, s.config(""))
	r := start(t, cfg)
	r.storeSample("due")
	eventually(t, s.refused.Load)
	require.NoError(t, r.stop())

	s.down.Store(false)
	cfg.Cluster = clusterOfOne("new")
	start(t, cfg)
	eventually(t, func() bool { return s.has("due") })
}
