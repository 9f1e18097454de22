package kube

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"
)

func smallCluster(t *testing.T) *Cluster {
	t.Helper()
	c, err := New(Options{Pods: MinPods, End: time.Unix(1_800_000_000, 0), Span: MinSpan, History: time.Hour, Seed: 1})
	require.NoError(t, err)
	return c
}

type received struct {
	labels  labels.Labels
	samples []prompb.Sample
}

func (r *received) last() prompb.Sample { return r.samples[len(r.samples)-1] }

// receive decodes all requests, and returns the series by metric name.
func receive(t *testing.T, c *Cluster) map[string][]*received {
	t.Helper()
	byName, byLabels := map[string][]*received{}, map[string]*received{}
	var builder labels.ScratchBuilder
	for body := range c.Requests(c.Start, c.End) {
		raw, err := snappy.Decode(nil, body)
		require.NoError(t, err)
		var req prompb.WriteRequest
		require.NoError(t, req.Unmarshal(raw))

		for _, ts := range req.Timeseries {
			ls := ts.ToLabels(&builder, nil)
			key, name := ls.String(), ls.Get("__name__")
			if byLabels[key] == nil {
				byLabels[key] = &received{labels: ls}
				byName[name] = append(byName[name], byLabels[key])
			}
			byLabels[key].samples = append(byLabels[key].samples, ts.Samples...)
		}
	}
	return byName
}

func TestRequests(t *testing.T) {
	c := smallCluster(t)
	all := receive(t, c)
	ofMovedPod := func(metric string) (before, after *received) {
		found := slices.DeleteFunc(slices.Clone(all[metric]), func(r *received) bool { return r.labels.Get("pod") != "session-store-1-0" })
		require.Len(t, found, 2)
		return found[0], found[1]
	}

	t.Run("samples are in order, and counters never fall", func(t *testing.T) {
		for name, list := range all {
			counter := strings.HasSuffix(name, "_total") || strings.HasSuffix(name, "_bucket")
			for _, r := range list {
				for i, s := range r.samples[1:] {
					if previous := r.samples[i]; s.Timestamp <= previous.Timestamp || counter && s.Value < previous.Value {
						t.Fatalf("%s: %v follows %v", r.labels, s, previous)
					}
				}
			}
		}
	})
	t.Run("the requested number of pods is running", func(t *testing.T) {
		running := slices.DeleteFunc(slices.Clone(all["kube_pod_info"]), func(r *received) bool { return value.IsStaleNaN(r.last().Value) })
		require.Len(t, running, MinPods)
	})
	t.Run("a pod of a StatefulSet moves without overlap", func(t *testing.T) {
		before, after := ofMovedPod("kube_pod_info")
		require.NotEqual(t, before.labels.Get("node"), after.labels.Get("node"))
		require.True(t, value.IsStaleNaN(before.last().Value))
		require.Less(t, before.last().Timestamp, after.samples[0].Timestamp)
	})
	t.Run("cAdvisor has its own timestamps and no stale markers", func(t *testing.T) {
		before, _ := ofMovedPod("container_network_receive_bytes_total")
		require.False(t, value.IsStaleNaN(before.last().Value))
		require.NotEqual(t, intervalMillis, before.samples[1].Timestamp-before.samples[0].Timestamp)
	})
	t.Run("only SLO series have history", func(t *testing.T) {
		require.Len(t, all["apiserver_request_total"][0].samples, int(time.Hour/Interval))
		require.Len(t, all["up"][0].samples, int(MinSpan/Interval))
	})
	t.Run("the same options give the same requests", func(t *testing.T) {
		require.Equal(t, slices.Collect(c.Requests(c.Start, c.End)), slices.Collect(smallCluster(t).Requests(c.Start, c.End)))
	})
}

func TestSizeOfTheDefaultCluster(t *testing.T) {
	c, err := New(Options{Pods: 600, End: time.Unix(1_800_000_000, 0), Span: 3 * time.Hour, Seed: 1})
	require.NoError(t, err)
	size := c.Size()
	t.Logf("%+v", size)
	require.InEpsilon(t, 100_000, size.Active, 0.1)
	require.InEpsilon(t, 450, size.LabelBytes, 0.1)
}

func TestTooSmall(t *testing.T) {
	_, err := New(Options{Pods: 3, Span: time.Hour})
	require.ErrorContains(t, err, "at least 20 pods")
	_, err = New(Options{Pods: MinPods, Span: time.Minute})
	require.ErrorContains(t, err, "at least 10m")
}
