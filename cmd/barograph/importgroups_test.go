package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// savedGroups has the format of a Pushgateway's /api/v1/metrics.
const savedGroups = `{"status": "success", "data": [{
	"labels": {"job": "Nightly backup", "dir": ".", "up": "..", "path": "/a//b", "plus": "a+b %20?#", "empty": ""},
	"last_push_successful": false,
	"push_time_seconds": {"type": "GAUGE", "metrics": [{"value": "1.7000000001234e+09"}]},
	"push_failure_time_seconds": {"type": "GAUGE", "metrics": [{"value": "1.7000001e+09"}]},
	"native": {"type": "HISTOGRAM", "metrics": [
		{"labels": {"kind": "integer"}, "count": "6", "sum": "3", "buckets": [
			[1, "-2", "-1.414213562373095", "1"], [3, "-0.001", "0.001", "2"], [0, "1", "1.414213562373095", "1"], [0, "2.82842712474619", "4", "2"]]},
		{"labels": {"kind": "float"}, "count": "1.5", "sum": "3", "buckets": [[0, "1", "4", "1.5"]]},
		{"labels": {"kind": "empty"}, "count": "0", "sum": "0", "buckets": []}]},
	"classic": {"type": "HISTOGRAM", "metrics": [{"count": "2.5", "sum": "3", "buckets": {"1": "0.5", "+Inf": "2.5"}}]}
}]}`

// Groups arrive with their labels, push times and native histograms, and survive the way from one node to another.
func TestImportGroups(t *testing.T) {
	move := func(groups string) (saved string) {
		file, port := filepath.Join(t.TempDir(), "groups.json"), loopback.Address()
		require.NoError(t, os.WriteFile(file, []byte(groups), 0o600))
		p := serving(t, t.TempDir(), "--push.listen-address="+port)
		code, out, errOut := do("import", "--url="+p.url, file)
		require.Zero(t, code, errOut)
		require.Equal(t, "pushed 1 groups\n", out)
		return (&process{client: p.client, url: "http://" + port}).get("/api/v1/metrics")
	}
	saved := move(savedGroups)
	require.JSONEq(t, saved, move(saved))

	type gauge struct{ Metrics []struct{ Value string } }
	var answer struct {
		Data []struct {
			Labels map[string]string
			Pushed gauge `json:"push_time_seconds"`
			Failed gauge `json:"push_failure_time_seconds"`
		}
	}
	require.NoError(t, json.Unmarshal([]byte(saved), &answer))
	got := answer.Data[0]
	require.Equal(t, map[string]string{"job": "Nightly backup", "dir": ".", "up": "..", "path": "/a//b", "plus": "a+b %20?#", "empty": ""}, got.Labels)
	require.Equal(t, "1.700000000123e+09", got.Pushed.Metrics[0].Value)
	require.Equal(t, "1.7000001e+09", got.Failed.Metrics[0].Value)
	for _, want := range []string{
		`"last_push_successful":false`,
		`"buckets":[[1,"-2","-1.414213562373095","1"],[3,"-0.001","0.001","2"],[0,"1","1.414213562373095","1"],[0,"2.82842712474619","4","2"]]`,
		`"buckets":[[0,"1","4","1.5"]]`, `"buckets":[]`, `"buckets":{"+Inf":"2.5","1":"0.5"}`,
	} {
		require.Contains(t, saved, want)
	}
}
