package problems

import (
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	sd "github.com/barograph-db/barograph/cluster/discover/kinds"
)

func TestConditions(t *testing.T) {
	now := time.Unix(1e9, 0)
	const gib = 1 << 30
	roomy := vfs.DiskUsage{TotalBytes: 100 * gib, AvailBytes: 50 * gib}
	for _, c := range []struct {
		name string
		edit func(*nodeState)
		want []cluster.HealthCondition
	}{
		{"well", func(*nodeState) {}, nil},
		{"starts", func(c *nodeState) { c.phase, c.waits = Starting, "waiting for n2" }, []cluster.HealthCondition{{ID: "node-starting", Text: "waiting for n2"}}},
		{"stops", func(c *nodeState) { c.phase = Stopping }, []cluster.HealthCondition{{ID: "node-stopping"}}},
		{"log", func(c *nodeState) { c.metrics.values[seriesKey{name: "wal_failed"}] = 1 }, []cluster.HealthCondition{{ID: "log-failed"}}},
		{"low", func(c *nodeState) { c.disk.AvailBytes = 4 * gib }, []cluster.HealthCondition{{ID: "disk-low", Text: "/data", Count: 4 * gib}}},
		{"full", func(c *nodeState) { c.disk.AvailBytes = 200 << 20 }, []cluster.HealthCondition{{ID: "disk-full", Text: "/data", Count: 320 << 20}}},
		{"still full", func(c *nodeState) {
			c.disk.AvailBytes, c.metrics.values[seriesKey{name: "storage_full"}] = 300<<20, 1
		}, []cluster.HealthCondition{{ID: "disk-full", Text: "/data", Count: 320 << 20}}},
		{"small and empty", func(c *nodeState) { c.disk = vfs.DiskUsage{TotalBytes: 200 << 20, AvailBytes: 190 << 20} }, nil},
		{"not told", func(c *nodeState) { c.disk = vfs.DiskUsage{} }, nil},
		{"brim", func(c *nodeState) {
			c.disk.AvailBytes, c.metrics.values[seriesKey{name: "outbox_waiting"}] = 0, 1
		}, []cluster.HealthCondition{{ID: "disk-waiting", Text: "/data"}}},
		{"configuration", func(c *nodeState) { c.configFile, c.refused = "/etc/b.yml", "/etc/b.yml:3: odd" }, []cluster.HealthCondition{{ID: "config-refused", Text: "/etc/b.yml\nb.yml:3: odd", Count: 7}}},
		{"one shard", func(c *nodeState) { c.shards = 1 }, nil},
		{"shards", func(c *nodeState) { c.shards = 2 }, []cluster.HealthCondition{{ID: "operator-shards", Count: 2}}},
		{"snapshot", func(c *nodeState) { c.missingShards = "3 of 8 shards" }, []cluster.HealthCondition{{ID: "shards-missing", Text: "3 of 8 shards"}}},
		{"targets", func(c *nodeState) { c.targets, c.failure = 2, "no route" }, []cluster.HealthCondition{{ID: "scrapes-fail", Text: "no route", Count: 2}}},
		{"discovery", func(c *nodeState) {
			c.notBuilt = []sd.Missing{{Key: "k", Tag: "t", Job: "a"}, {Key: "l", Tag: "u"}, {Key: "k", Tag: "t", Job: "b"}}
		}, []cluster.HealthCondition{{ID: "discovery-not-built", Text: "k\nt\na", Count: 2}, {ID: "discovery-not-built", Text: "l\nu\n", Count: 1}}},
		{"silent alertmanager", func(c *nodeState) {
			c.alertmanagers = []string{"http://a", "http://b"}
			c.metrics.increased[seriesKey{"notifications_errors_total", "http://a"}] = now
		}, []cluster.HealthCondition{{ID: "alertmanager-fails", Text: "http://a"}, {ID: "alertmanager-fails", Text: "http://b"}}},
		{"alertmanager", func(c *nodeState) { c.metrics.increased[seriesKey{"notifications_errors_total", "http://a"}] = now }, []cluster.HealthCondition{{ID: "alertmanager-fails", Text: "http://a"}}},
		{"alertmanager is back", func(c *nodeState) {
			c.metrics.increased[seriesKey{"notifications_errors_total", "http://a"}] = now.Add(-10 * time.Second)
			c.metrics.increased[seriesKey{"notifications_sent_total", "http://a"}] = now
		}, nil},
		{"region", func(c *nodeState) {
			c.metrics.values[seriesKey{"regions_up", "eu"}], c.metrics.values[seriesKey{"regions_up", "us"}] = 1, 0
		}, []cluster.HealthCondition{{ID: "region-down", Text: "us"}}},
		{"limit", func(c *nodeState) {
			c.metrics.increased[seriesKey{"limit_refused_total", "active_series"}] = now
			c.metrics.increased[seriesKey{"ingest_rejected_samples_total", "too-many-series"}] = now
		}, []cluster.HealthCondition{{ID: "limit-reached", Text: "active_series"}}},
		{"displaced samples", func(c *nodeState) {
			c.metrics.increased[seriesKey{name: "storage_downsampling_displaced_samples_total"}] = now.Add(-lately)
		}, []cluster.HealthCondition{{ID: "samples-displaced"}}},
		{"long ago", func(c *nodeState) {
			c.metrics.increased[seriesKey{"limit_refused_total", "active_series"}] = now.Add(-recently)
		}, nil},
		{"samples", func(c *nodeState) { c.metrics.increased[seriesKey{"ingest_rejected_samples_total", "bad-line"}] = now }, []cluster.HealthCondition{
			{ID: "samples-refused", Text: "err-barograph-bad-line\na line can't be parsed"},
		}},
		{"outbox", func(c *nodeState) { c.hintBytes = map[string]int64{"n2": 80, "n3": 10} }, []cluster.HealthCondition{{ID: "outbox-fills", Text: "n2", Count: 80}}},
		{"first pass", func(c *nodeState) { c.metrics.values[seriesKey{name: "repair_last_pass_seconds"}] = math.Inf(1) }, nil},
		{"no pass", func(c *nodeState) {
			c.metrics.values[seriesKey{name: "repair_last_pass_seconds"}], c.started = math.Inf(1), now.Add(-9*24*time.Hour)
		}, []cluster.HealthCondition{{ID: "repair-late"}}},
	} {
		cond := &nodeState{
			phase: Serving, started: now.Add(-time.Hour), dir: "/data", disk: roomy, configFile: "b.yml", process: 7, maxHintBytes: 100,
			metrics: &metricHistory{values: map[seriesKey]float64{}, increased: map[seriesKey]time.Time{}},
		}
		c.edit(cond)
		require.Equal(t, c.want, conditionsOf(now, cond), c.name)
	}
}
