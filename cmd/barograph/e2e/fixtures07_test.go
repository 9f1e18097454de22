//go:build !race

package e2e

import (
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/stretchr/testify/require"
)

// This file has the data that the fixtures of release 0.7.0 are the first to have: parts in bands, widened histograms, the record of
// a membership, and pushed groups of several kinds.

// taskManagers is the number of processes that share one group, as Flink's do.
const taskManagers = 3

// addPushedGroups pushes the groups, and records their samples.
func (f fixture) addPushedGroups(r *region) {
	push := func(method, group, text string) {
		status, response := r.send(r.nodes[0], method, "/metrics/job/"+group, "text/plain", text)
		require.Equal(r.t, http.StatusOK, status, response)
	}

	// Each process leaves out the series of the others. After the second round, the group's list has those of all.
	for round := range 2 {
		for id := 1; id <= taskManagers; id++ {
			push(http.MethodPut, "flink", fmt.Sprintf("# TYPE flink_records gauge\nflink_records{tm_id=\"%d\"} %d\n", id, 100*id+round))
		}
	}
	// These two add up.
	push(http.MethodPost, "agent/host/a", "agent_files 11\n")
	push(http.MethodPost, "agent/host/a", "agent_queued 12\n")
	// This one must not return.
	push(http.MethodPut, "agent/host/gone", "agent_files 1000\n")
	status, response := r.send(r.nodes[0], http.MethodDelete, "/metrics/job/agent/host/gone", "", "")
	require.Equal(r.t, http.StatusAccepted, status, response)

	r.allReturn(map[string]int{"count(flink_records)": taskManagers, "sum(agent_files)": 11})
	path := fmt.Sprintf("/api/v1/query?time=%.3f&query=%s",
		float64(time.Now().UnixMilli())/1000, url.QueryEscape(`{__name__=~"flink_records|agent_files|agent_queued"}`))
	f.Answers[path] = dataOf(r.t, r.nodes[0].web, path)
	require.Contains(r.t, string(f.Answers[path]), `"tm_id"`)
}

// requireRepeatedGroups requires that the groups of addPushedGroups go on with the last values of each process, and that the deleted
// one does not.
func (r *region) requireRepeatedGroups() {
	sumOfRecent := func(metric string) string {
		return fmt.Sprintf("sum(%s and timestamp(%[1]s) > time() - 60)", metric)
	}
	r.allReturn(map[string]int{
		sumOfRecent("flink_records"): 101 + 201 + 301,
		sumOfRecent("agent_files"):   11,
		sumOfRecent("agent_queued"):  12,
	})
}

// requireFormatsOf07 requires that the first node has really stored what the fixture is meant to have.
func (r *region) requireFormatsOf07() {
	dir := filepath.Join(r.dir, r.nodes[0].name)
	if len(r.nodes) > 1 {
		require.FileExists(r.t, filepath.Join(dir, "membership"))
	}

	// Each feature adds its number to the format, as docs/internals/formats/keys.md says.
	const firstFormat, withBands = 2, 64
	match := regexp.MustCompile(`(?m)^format (\d+),`).FindStringSubmatch(r.dump(dir))
	require.NotNil(r.t, match)
	format, err := strconv.Atoi(match[1])
	require.NoError(r.t, err)
	require.NotZero(r.t, (format-firstFormat)&withBands, "format %d", format)
}
