//go:build !race

package otlp

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestAlternatingStartTimesAreLogged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode(t, limit.Options{})
		var log strings.Builder
		n.handler.opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
		send := func(start, at time.Time) {
			w := n.export(gaugeOf("up"), fmt.Sprintf(`{"name": "orders", "sum": {"aggregationTemporality": 2, "isMonotonic": true,
				"dataPoints": [{"startTimeUnixNano": "%d", "timeUnixNano": "%d", "asInt": 1}]}}`, start.UnixNano(), at.UnixNano()))
			require.Equal(t, "{}", w.Body.String())
		}

		// A process restarts several times, and the last request of each run arrives late.
		start := time.Now()
		for range 5 {
			time.Sleep(10 * time.Second)
			oldStart, oldEnd := start, time.Now()
			time.Sleep(time.Second)
			start = time.Now()
			time.Sleep(time.Second)
			send(start, time.Now())
			send(oldStart, oldEnd)
			send(start, time.Now())
		}
		require.Empty(t, log.String())

		for range 8 {
			time.Sleep(10 * time.Second)
			send(start, time.Now())
			send(start.Add(time.Second), time.Now())
		}
		require.Contains(t, log.String(), `series="{__name__=\"orders_total\", job=\"shop\"}"`)
		require.Equal(t, 1, strings.Count(log.String(), "level=WARN"), "at most one warning a minute")
		require.InDelta(t, 6, testutil.ToFloat64(n.handler.metrics.warnings.WithLabelValues(string(overlap))), 0)
	})
}

// Pods that differ only in a resource attribute write one series, unless that attribute is promoted.
func TestAlternatingStartTimesOfDifferentResources(t *testing.T) {
	for name, c := range map[string]struct {
		promoted []string
		logged   bool
	}{
		"not promoted": {logged: true},
		"promoted":     {promoted: []string{"k8s.pod.name"}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n := newNode(t, limit.Options{})
				var log strings.Builder
				n.handler.opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
				settings := DefaultSettings()
				settings.PromoteResourceAttributes = c.promoted
				n.handler.Set(settings)

				began := time.Now()
				for range 4 {
					for i, pod := range []string{"a", "b"} {
						time.Sleep(10 * time.Second)
						start := began.Add(time.Duration(i) * time.Second)
						orders := fmt.Sprintf(`{"name": "orders", "sum": {"aggregationTemporality": 2,
							"dataPoints": [{"startTimeUnixNano": "%d", %s, "asInt": 1}]}}`, start.UnixNano(), now())
						require.Equal(t, "{}", n.post(resources(podResource(pod, library("", orders)))).Body.String())
					}
				}
				require.Equal(t, c.logged, strings.Contains(log.String(), "alternates"))
			})
		})
	}
}

// With more series than slots, shared ones are still found, and no others.
func TestOverlapsAmongManySeries(t *testing.T) {
	const all, shared = 100_000, 500
	random := rand.New(rand.NewPCG(1, 2))
	points := make([]point, all)
	for i := range points {
		points[i] = point{identity: random.Uint64(), st: 10 + random.Int64N(1000), t: 2000}
	}
	o, found := new(overlaps), map[int]bool{}
	for round := range int64(7) {
		for i, p := range points {
			if i >= all-shared {
				p.st += round % 2
			}
			if o.observe(&p, 0, 3_000_000) {
				require.GreaterOrEqual(t, i, all-shared)
				found[i] = true
			}
		}
	}
	require.Greater(t, len(found), shared/10)
}
