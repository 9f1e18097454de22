package kube

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/stretchr/testify/require"
)

func TestTargetsExposeTheActiveSeries(t *testing.T) {
	c := smallCluster(t)
	written := map[string]bool{}
	all := receive(t, c)
	for _, ofMetric := range all {
		for _, r := range ofMetric {
			written[r.labels.WithoutEmpty().String()] = true
		}
	}

	scraped := map[string]bool{}
	for _, target := range c.Targets() {
		text := target.AppendText(nil, Scrape{Number: 1, Time: c.End, MaxAge: time.Second})
		parser := textparse.NewPromParser(text, labels.NewSymbolTable(), false)
		for {
			_, err := parser.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			require.NoError(t, err)

			var own labels.Labels
			parser.Labels(&own)
			b := labels.NewBuilder(own)
			for name, value := range target.Labels {
				b.Set(name, value)
			}
			series := b.Labels().String()
			require.True(t, written[series], series)
			scraped[series] = true

			_, timestamp, _ := parser.Series()
			if own.Get("__name__") == "container_memory_rss" {
				require.InDelta(t, c.End.UnixMilli(), *timestamp, 1000)
			}
		}
	}
	require.Len(t, scraped, c.Size().Active-len(all["up"]))
}

func TestLargeTargetsAreSharded(t *testing.T) {
	c, err := New(Options{Pods: 200, End: time.Unix(1_800_000_000, 0), Span: MinSpan})
	require.NoError(t, err)

	var shards []string
	for _, target := range c.Targets() {
		require.LessOrEqual(t, target.Series(), maxTargetSeries)
		if target.Labels["job"] == "kube-state-metrics" {
			shards = append(shards, target.Labels["shard"])
		}
	}
	require.Equal(t, []string{"0", "1"}, shards)
}
