package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// snapshotsDir is the directory in which the storage creates snapshots.
const snapshotsDir = "snapshots"

func snapshotName(t *testing.T, response string) string {
	t.Helper()
	var r struct{ Data struct{ Name string } }
	require.NoError(t, json.Unmarshal([]byte(response), &r), response)
	require.NotEmpty(t, r.Data.Name, response)
	return r.Data.Name
}

// TestImportCatalog restores a backup that is four days old.
func TestImportCatalog(t *testing.T) {
	testenv.Slow(t)
	r := start(t, testConfig(t, "barograph: {"+quiet+", push: {interval: 1s}}"))
	then := time.Now().Add(-4 * 24 * time.Hour)
	text := fmt.Sprintf("size{job=\"backup\"} 7 %d\nALERTS_FOR_STATE{alertname=\"Long\",job=\"backup\"} %d %[1]d\n", then.UnixMilli(), then.Add(-time.Hour).Unix())
	resp, _ := r.do(http.MethodPost, "/api/v1/import/prometheus", text)
	require.Equal(t, http.StatusOK, resp.StatusCode)
	resp, text = r.do(http.MethodPost, "/config/v1/rules/team", "{name: taken, rules: [{record: ours, expr: vector(1)}]}")
	require.Equal(t, http.StatusAccepted, resp.StatusCode, text)

	pushed := func(job string) catalog.PushedGroup {
		fp := series.FromStrings("__name__", "size", "job", job).Fingerprint()
		list := grouping.List{Common: series.FromStrings("job", job), Stay: []series.Fingerprint{fp}}
		return catalog.PushedGroup{Key: string(grouping.Of(map[string]string{"job": job})), List: list.Append(nil)}
	}
	c := &catalog.Catalog{
		Time: then.Add(time.Minute).UnixMilli(),
		RuleGroups: []catalog.RuleGroup{
			{Namespace: "team", Name: "alerts", Definition: "{name: alerts, interval: 1s, rules: [{alert: Long, expr: size, for: 1h}, {alert: New, expr: size, for: 1h}]}"},
			{Namespace: "team", Name: "taken", Definition: "{name: taken, rules: [{record: theirs, expr: vector(1)}]}"},
			{Namespace: "team", Name: "wrong", Definition: "{name: wrong, rules: [{record: r, expr: 'sum('}]}"},
			{Namespace: "team", Name: "misnamed", Definition: "{name: taken, rules: [{record: theirs, expr: vector(1)}]}"},
			{Namespace: "/a", Name: "g", Definition: "{name: g, rules: [{record: r, expr: vector(1)}]}"},
		},
		PushedGroups: []catalog.PushedGroup{pushed("backup"), pushed("without samples")},
		Metadata: []frame.Metadata{
			{Metric: "size", Type: "gauge", Help: "Bytes."}, {Metric: "odd", Type: "\xff"}, {Metric: "long", Type: "gauge", Help: strings.Repeat("x", 9000)},
		},
		Deletions: []catalog.Deletion{{Number: 1, Maxt: time.Now().UnixMilli(), Matchers: []series.KeptMatcher{{Name: "job", Value: "backup"}}}},
	}
	base, err := url.Parse(r.url)
	require.NoError(t, err)
	added, err := catalog.Send(t.Context(), r.client, base, c)
	require.NoError(t, err)
	require.Equal(t, []catalog.Counts{{Added: 1, Skipped: 1, Rejected: 3}, {Added: 1, Rejected: 1}, {Added: 1, Rejected: 2}},
		[]catalog.Counts{added.RuleGroups, added.PushedGroups, added.Metadata}, added.Rejections)
	require.Len(t, added.Rejections, 6)

	eventually(t, func() bool { return len(r.alerts()) == 2 })
	for _, a := range r.alerts() {
		require.Equal(t, map[string]string{"Long": "firing", "New": "pending"}[a.Labels.Get("alertname")], a.State)
	}
	eventually(t, func() bool { return len(r.values("size[1m]")) > 1 })
	for _, v := range r.values("size[1m]") {
		require.Equal(t, 7.0, v)
	}
	require.Contains(t, r.values("size[5d]"), then.UnixMilli(), "deletions are not applied")
	_, text = r.do(http.MethodGet, "/api/v1/metadata", "")
	require.Contains(t, text, "Bytes.")
	_, text = r.do(http.MethodGet, "/config/v1/rules/team/taken", "")
	require.Contains(t, text, "ours")

	added, err = catalog.Send(t.Context(), r.client, base, c)
	require.NoError(t, err)
	require.Zero(t, added.RuleGroups.Added+added.PushedGroups.Added+added.Metadata.Added)

	tooMany := &catalog.Catalog{Metadata: slices.Repeat([]frame.Metadata{{Metric: "m"}}, 10_001)}
	for _, body := range []string{"", "{}", string(c.Encode()[:100]), string(tooMany.Encode())} {
		resp, text = r.do(http.MethodPost, catalog.Path, body)
		require.Equal(t, http.StatusBadRequest, resp.StatusCode)
		require.Contains(t, text, "invalid catalog")
	}
}

// TestStartOnASnapshot restores a standalone node. A group that is removed afterwards stays removed.
func TestStartOnASnapshot(t *testing.T) {
	const text = "barograph: {" + quiet + ", push: {interval: 1s}}"
	cfg := testConfig(t, text)
	cfg.Web.EnableAdminAPI = true
	r := start(t, cfg)
	r.do(http.MethodPost, "/config/v1/rules/team", "{name: g, rules: [{record: r, expr: vector(1)}]}")
	r.do(http.MethodPut, "/metrics/job/backup", "# HELP size Bytes.\n# TYPE size gauge\nsize 7\n")
	_, response := r.do(http.MethodPost, "/api/v1/admin/tsdb/snapshot", "")
	require.NoError(t, r.stop())

	restored := testConfig(t, text)
	require.NoError(t, os.Rename(filepath.Join(cfg.Storage.Path, snapshotsDir, snapshotName(t, response)), restored.Storage.Path))
	began := time.Now().UnixMilli()
	r = start(t, restored)
	eventually(t, func() bool {
		_, err := os.Stat(filepath.Join(restored.Storage.Path, catalog.SnapshotFile))
		return os.IsNotExist(err)
	})
	require.Len(t, r.ruleGroups(), 1)
	_, response = r.do(http.MethodGet, "/api/v1/metadata", "")
	require.Contains(t, response, "Bytes.")
	eventually(t, func() bool {
		repeats := 0
		for at, v := range r.values("size[1m]") {
			if at >= began && v == 7 {
				repeats++
			}
		}
		return repeats > 1
	})

	require.Equal(t, http.StatusAccepted, r.status(http.MethodDelete, "/config/v1/rules/team"))
	require.NoError(t, r.stop())
	require.NoFileExists(t, filepath.Join(restored.Storage.Path, "catalog"))
	require.Empty(t, start(t, restored).ruleGroups())
}
