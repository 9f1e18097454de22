package problems

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/ingest/scrape/job"
)

func TestConditions(t *testing.T) {
	const sharded = "scrape_configs: [{job_name: a, relabel_configs: [{source_labels: [a], action: hashmod, modulus: %d, target_label: __tmp_hash}]}]"
	full, waiting := []Condition{{ID: "disk-full", Text: "/data", Count: 320 << 20}}, []Condition{{ID: "disk-waiting", Text: "/data"}}
	for _, c := range []struct {
		name string
		edit func(*fakeNode)
		want []Condition
	}{
		{"well", func(*fakeNode) {}, nil},
		{"without sources", func(n *fakeNode) { n.monitor().Watch(Sources{}) }, nil},
		{"starts", func(n *fakeNode) {
			n.cluster.waits = "waiting for n2"
			n.monitor().SetPhase(Starting)
		}, []Condition{{ID: "node-starting", Text: "waiting for n2"}}},
		{"stops", func(n *fakeNode) { n.monitor().SetPhase(Stopping) }, []Condition{{ID: "node-stopping"}}},
		{"log", func(n *fakeNode) { n.storage.health.LogFailed = true }, []Condition{{ID: "log-failed"}}},
		{"low", func(n *fakeNode) { n.disk.usage.AvailBytes = 4 * gib }, []Condition{{ID: "disk-low", Text: "/data", Count: 4 * gib}}},
		{"full", func(n *fakeNode) { n.disk.usage.AvailBytes = 200 << 20 }, full},
		{"still full", func(n *fakeNode) { n.disk.usage.AvailBytes, n.storage.health.Full = 300<<20, true }, full},
		{"full outbox", func(n *fakeNode) { n.outbox.health.Full = true }, full},
		{"small and empty", func(n *fakeNode) { n.disk.usage = vfs.DiskUsage{TotalBytes: 200 << 20, AvailBytes: 190 << 20} }, nil},
		{"not told", func(n *fakeNode) { n.disk.usage = vfs.DiskUsage{} }, nil},
		{"brim", func(n *fakeNode) { n.disk.usage.AvailBytes, n.outbox.health.Paused = 0, true }, waiting},
		{"paused Raft log", func(n *fakeNode) { n.raftPaused.Store(true) }, waiting},
		{"configuration", func(n *fakeNode) {
			n.monitor().SetReloadError(errors.New("/etc/b.yml:3: odd"))
		}, []Condition{{ID: "config-refused", Text: "/etc/b.yml\nb.yml:3: odd", Count: int64(os.Getpid())}}},
		{"one shard", func(n *fakeNode) { n.configure(fmt.Sprintf(sharded, 1), nil) }, nil},
		{"shards", func(n *fakeNode) { n.configure(fmt.Sprintf(sharded, 2), nil) }, []Condition{{ID: "operator-shards", Count: 2}}},
		{"snapshot", func(n *fakeNode) { n.parts.missingShards = "3 of 8 shards" }, []Condition{{ID: "shards-missing", Text: "3 of 8 shards"}}},
		{"targets", func(n *fakeNode) {
			down := scrape.Status{Target: &job.Target{Config: &job.Config{}, URL: "http://a"}, Health: scrape.Down, LastError: "no route"}
			n.parts.scrapesDown, n.parts.targets = 2, []scrape.Status{down, down}
		}, []Condition{{ID: "scrapes-fail", Text: "http://a: no route", Count: 2}}},
		{"one target is up", func(n *fakeNode) {
			n.parts.scrapesDown, n.parts.targets = 1, []scrape.Status{{Health: scrape.Down}, {Health: scrape.Up}}
		}, nil},
		{"discovery", func(n *fakeNode) {
			n.configure("scrape_configs: [{job_name: a, kubernetes_sd_configs: [{}]}, {job_name: b, ec2_sd_configs: [{}]}, {job_name: c, kubernetes_sd_configs: [{}]}]\n"+
				"alerting: {alertmanagers: [{ec2_sd_configs: [{}]}]}", nil)
		}, []Condition{
			{ID: "discovery-not-built", Text: "ec2_sd_configs\nenable_aws_sd\n", Count: 2},
			{ID: "discovery-not-built", Text: "kubernetes_sd_configs\nenable_kubernetes_sd\na", Count: 2},
		}},
		{"silent alertmanager", func(n *fakeNode) {
			n.parts.unreachable, n.parts.failed = []string{"http://a", "http://b"}, counts{"http://a": 1}
		}, []Condition{{ID: "alertmanager-fails", Text: "http://a"}, {ID: "alertmanager-fails", Text: "http://b"}}},
		{"alertmanager", func(n *fakeNode) { n.parts.failed = counts{"http://a": 1} }, []Condition{{ID: "alertmanager-fails", Text: "http://a"}}},
		{"alertmanager is back", func(n *fakeNode) {
			n.parts.failed = counts{"http://a": 1}
			n.conditions(now.Add(-10 * time.Second))
			n.parts.sent = counts{"http://a": 1}
		}, nil},
		{"region", func(n *fakeNode) { n.parts.regionsDown = []string{"us"} }, []Condition{{ID: "region-down", Text: "us"}}},
		{"limit", func(n *fakeNode) {
			n.limits.refusals, n.parts.rejections = counts{"active_series": 1}, counts{"too-many-series": 1}
		}, []Condition{{ID: "limit-reached", Text: "active_series"}}},
		{"displaced samples", func(n *fakeNode) {
			n.storage.health.Displaced = 1
			n.conditions(now.Add(-lately))
		}, []Condition{{ID: "samples-displaced"}}},
		{"long ago", func(n *fakeNode) {
			n.limits.refusals = counts{"active_series": 1}
			n.conditions(now.Add(-recently))
		}, nil},
		{"samples", func(n *fakeNode) { n.parts.rejections = counts{"bad-line": 1} }, []Condition{
			{ID: "samples-refused", Text: "err-barograph-bad-line\na line can't be parsed"},
		}},
		{"outbox", func(n *fakeNode) { n.outbox.bytes = map[placement.NodeID]int64{{2}: 80, {3}: 10} }, []Condition{{ID: "outbox-fills", Text: "n2", Count: 80}}},
		{"first pass", func(n *fakeNode) { n.parts.neverCompared = true }, nil},
		{"no pass", func(n *fakeNode) { n.parts.neverCompared, n.started = true, now.Add(-9*24*time.Hour) }, []Condition{{ID: "repair-late"}}},
	} {
		n := newFakeNode(t)
		c.edit(n)
		require.Equal(t, c.want, n.conditions(now), c.name)
	}
}

// A client that reads the list causes a check, which must be cheap.
func TestCostlySourcesAreReadAtTicks(t *testing.T) {
	n := newFakeNode(t)
	n.parts.overloaded = true
	n.conditions(now)

	n.parts.overloaded, n.limits.refusals, n.parts.missingShards = false, counts{"body_bytes": 1}, "1 shard"
	missing := Condition{ID: "shards-missing", Text: "1 shard"}
	n.checker.state.isTick = false
	require.Equal(t, []Condition{missing, {ID: "overloaded"}}, n.conditions(now))
	n.checker.state.isTick = true
	require.Equal(t, []Condition{missing, {ID: "limit-reached", Text: "body_bytes"}}, n.conditions(now))
}

func TestCounterHistory(t *testing.T) {
	var h counterHistory
	h.update(now, counts{"active_series": 2, "body_bytes": 0})
	require.Equal(t, []string{"active_series"}, h.increasedSince(now.Add(-time.Second)), "the first value counts as an increase")

	h.update(now.Add(time.Minute), counts{"active_series": 2, "body_bytes": 1})
	require.Equal(t, []string{"active_series", "body_bytes"}, h.increasedSince(now.Add(-time.Second)))
	require.Equal(t, []string{"body_bytes"}, h.increasedSince(now))

	h.update(now.Add(2*time.Minute), counts{"active_series": 2})
	require.Empty(t, h.increasedSince(now), "a counter that is gone is forgotten")
}
