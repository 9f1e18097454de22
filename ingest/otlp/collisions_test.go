//go:build !race

package otlp

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// resources returns a request in JSON.
func resources(list ...string) string {
	return fmt.Sprintf(`{"resourceMetrics": [%s]}`, strings.Join(list, ","))
}

// podResource returns the metrics of a pod that has no service.instance.id.
func podResource(pod string, libraries ...string) string {
	return fmt.Sprintf(`{"resource": {%s}, "scopeMetrics": [%s]}`,
		stringAttributes("service.name", "shop", "k8s.pod.name", pod), strings.Join(libraries, ","))
}

func library(name string, metrics ...string) string {
	return fmt.Sprintf(`{"scope": {"name": %q}, "metrics": [%s]}`, name, strings.Join(metrics, ","))
}

func stringAttributes(namesAndValues ...string) string {
	var list []string
	for i := 0; i < len(namesAndValues); i += 2 {
		list = append(list, fmt.Sprintf(`{"key": %q, "value": {"stringValue": %q}}`, namesAndValues[i], namesAndValues[i+1]))
	}
	return fmt.Sprintf(`"attributes": [%s]`, strings.Join(list, ","))
}

// deltasOf returns a metric with a data point for each list of fields. The points end now, unless their fields
// have a time.
func deltasOf(kind, name string, points ...string) string {
	var list []string
	for _, fields := range points {
		if !strings.Contains(fields, "timeUnixNano") {
			fields += "," + secondsAgo(0)
		}
		list = append(list, "{"+fields+"}")
	}
	return fmt.Sprintf(`{"name": %q, %q: {"aggregationTemporality": 1, "dataPoints": [%s]}}`, name, kind, strings.Join(list, ","))
}

func secondsAgo(n int) string {
	return fmt.Sprintf(`"timeUnixNano": "%d"`, time.Now().Add(-time.Duration(n)*time.Second).UnixNano())
}

func TestCollidingDeltas(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const three, seven = `"asInt": 3`, `"asInt": 7`
		const buckets = `"count": 3, "explicitBounds": [1, 2], "bucketCounts": [1, 1, 1]`
		orders := func(points ...string) string { return deltasOf("sum", "orders", points...) }
		pod := func(name string, metrics ...string) string { return podResource(name, library("", metrics...)) }
		request := func(metrics ...string) string { return resources(pod("a", metrics...)) }
		with := func(attributes ...string) string { return three + "," + stringAttributes(attributes...) }
		threeMinutes := orders(three+","+secondsAgo(120), three+","+secondsAgo(60), three)

		for _, c := range []struct {
			name     string
			promoted []string
			requests []string
			lost     int // in the last request
		}{
			{name: "two values in two requests", requests: []string{request(orders(three)), request(orders(seven))}, lost: 1},
			{name: "other buckets in two requests", lost: 1, requests: []string{
				request(deltasOf("histogram", "h", buckets)),
				request(deltasOf("histogram", "h", `"count": 3, "explicitBounds": [1, 2], "bucketCounts": [3, 0, 0]`)),
			}},
			{name: "two pods in two requests", requests: []string{resources(pod("a", orders(three))), resources(pod("b", orders(three)))}, lost: 1},
			{name: "two pods with several points", requests: []string{resources(pod("a", threeMinutes)), resources(pod("b", threeMinutes))}, lost: 1},

			{name: "retry of a sum", requests: []string{request(orders(three, seven)), request(orders(three, seven))}},
			{name: "retry", requests: []string{request(threeMinutes), request(threeMinutes), request(threeMinutes)}},
			{name: "retry in another batch", requests: []string{request(orders(three)), request(gaugeOf("up"), threeMinutes)}},
			{name: "one histogram", requests: []string{request(deltasOf("histogram", "h", buckets))}},
			{name: "swapped values", requests: []string{request(orders(with("a", "1", "b", "2"), with("a", "2", "b", "1")))}},
			{name: "stale marker", requests: []string{request(orders(three, `"flags": 1`))}},
			{name: "equal gauges", requests: []string{request(orders(three), gaugeOf("up"), gaugeOf("up"))}},
			{name: "promoted pods", promoted: []string{"k8s.pod.name"}, requests: []string{resources(pod("a", orders(three)), pod("b", orders(seven)))}},
		} {
			n := newNode(t, limit.Options{})
			var log strings.Builder
			n.handler.opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
			settings := DefaultSettings()
			settings.PromoteResourceAttributes = c.promoted
			n.handler.Set(settings)
			counter := n.handler.metrics.warnings.WithLabelValues(string(overwritten))

			var before float64
			var response string
			for _, body := range c.requests {
				before = testutil.ToFloat64(counter)
				w := n.post(body)
				response = w.Body.String()
				require.Equal(t, http.StatusOK, w.Code, "%s: %s", c.name, response)
				require.NotContains(t, response, "rejectedDataPoints", c.name)
			}

			require.Equal(t, c.lost, int(testutil.ToFloat64(counter)-before), c.name)
			require.Equal(t, c.lost > 0, strings.Contains(response, "one of them is lost"), "%s: %s", c.name, response)
			require.Equal(t, c.lost > 0, strings.Contains(log.String(), "one of them is lost"), c.name)
		}
	})
}

// Within a request no collision is missed, although it has more series than are watched.
func TestCollisionsAmongManySeries(t *testing.T) {
	const count = 40_000
	n := newNode(t, limit.Options{})
	n.discard = true
	counter := n.handler.metrics.warnings.WithLabelValues(string(overwritten))
	body := string(corpus(count, count, delta)[0])

	n.post(body, "Content-Type", string(protobufFormat))
	require.Zero(t, testutil.ToFloat64(counter))
	require.Equal(t, count, int(testutil.ToFloat64(n.handler.metrics.labelCacheMisses)), "every series is new")

	// Two messages in a row are one message with the resources of both.
	n.discard = false
	w := n.post(body+body, "Content-Type", string(protobufFormat))
	require.Equal(t, http.StatusOK, w.Code)
	require.Zero(t, testutil.ToFloat64(counter))

	stored := n.deltasStored()
	require.Len(t, stored, count)
	require.False(t, slices.ContainsFunc(stored, func(line string) bool { return strings.Contains(line, ", ") }), "each series has one sample")
}

func TestFullLabelCacheReturnsNoWrongHash(t *testing.T) {
	const capacity = labelCacheWays << labelCacheBits
	random := rand.New(rand.NewPCG(1, 2))
	cache := new(labelCache)
	keys := make([]ingest.Key, 2*capacity)
	for i := range keys {
		keys[i] = ingest.Key{Hi: random.Uint64(), Lo: random.Uint64()}
		cache.put(keys[i], uint64(i+1))
	}

	found, wrong := 0, 0
	for i, key := range keys {
		hash := cache.get(key)
		if hash != 0 {
			found++
		}
		if hash != 0 && hash != uint64(i+1) {
			wrong++
		}
	}
	require.Zero(t, wrong)
	require.Greater(t, found, capacity*9/10)
}
