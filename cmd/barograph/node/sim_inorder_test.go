package node

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// inOrderSeries is enough series for each node to coordinate some and forward others.
const inOrderSeries = 20

// TestSupersededSamples sends the stale markers of an ended source, and the zeros of a new process, through another node than
// the newer samples of their series. One replica is down meanwhile and gets hints, and then all nodes replay their logs.
func TestSupersededSamples(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		t.Parallel()
		apart(t, "TestSupersededSamples", simLimit, "-sim.scenario=superseded")
		return
	}
	bubble.Test(t, func(t *testing.T) {
		s := newScenario(t, 5, 3)
		for _, n := range s.nodes {
			n.cfg.Cluster.OutboxSize, n.cfg.Features = 0, []string{"created-timestamp-zero-ingestion"}
		}
		s.run((*simulation).superseded)
	})
}

func (m *simulation) superseded() {
	first, second, away := m.nodes[0], m.nodes[1], m.nodes[2]
	m.stop(away)
	now := time.Now().Truncate(time.Second)
	ago := func(seconds int) int64 { return now.Add(-time.Duration(seconds) * time.Second).UnixMilli() }

	m.sendToAll(first, "moved", ago(30), false)
	m.sendToAll(first, "ended", ago(30), false)
	m.sendToAll(second, "moved", ago(10), false)
	m.sendToAll(first, "moved", ago(20), true)
	m.sendToAll(second, "ended", ago(20), true)
	m.sendToAll(first, "moved", ago(25), false) // A retried scrape.

	m.sendOrders(first, ago(50), ago(40), 5000)
	m.sendOrders(first, ago(50), ago(20), 5010)
	m.sendOrders(second, ago(25), ago(15), 3) // This process started before the last point of the other one.
	m.sendOrders(first, ago(10), ago(5), 4)

	check := func(when string) {
		for query, want := range map[string]int{
			fmt.Sprintf("count(moved @ %d)", ago(15)/1000):              inOrderSeries,
			"sum(count_over_time(moved[1h]))":                           3 * inOrderSeries,
			fmt.Sprintf("count(ended @ %d)", ago(21)/1000):              inOrderSeries,
			fmt.Sprintf("count(ended @ %d) or vector(0)", ago(19)/1000): 0,
			"sum(count_over_time(orders_total[1h]))":                    6 * inOrderSeries,
		} {
			for _, n := range m.nodes {
				if n.running() == nil {
					continue
				}
				if got := m.valuesAt(n, query); !strings.Contains(got, fmt.Sprintf(`,"%d"]`, want)) {
					m.fail("%s, %s: %s is not %d: %s", when, n.name, query, want, got)
				}
			}
		}
	}
	time.Sleep(2 * seenAfter)
	check("with a replica down")
	m.start(away)
	if !m.settle("the hints") {
		return
	}
	check("after the hints")
	m.kill(m.faults, 100, m.nodes...)
	m.startAll(m.nodes)
	if m.settle("the crash") {
		check("after the replay")
	}
}

// sendToAll writes a sample of all series of a metric through a node, as its scraper does, or ends them.
func (m *simulation) sendToAll(n *simNode, metric string, t int64, end bool) {
	var b exposition.Batch
	hasher := ingest.NewHasher()
	for i := range inOrderSeries {
		s, err := exposition.NewSeries(hasher, labels.FromStrings("__name__", metric, "i", fmt.Sprint(i)))
		require.NoError(m.t, err)
		if end {
			b.AddEnd(s, t)
		} else {
			b.Add(s, t, math.Pi)
		}
	}
	res, err := b.Append(context.Background(), n.member().writes.Writer)
	require.NoError(m.t, err)
	require.Empty(m.t, res.Rejections)
}

// sendOrders sends a point of all series of a counter to a node, by OTLP.
func (m *simulation) sendOrders(n *simNode, start, t int64, value int) {
	var points []string
	for i := range inOrderSeries {
		points = append(points, fmt.Sprintf(`{"attributes": [{"key": "i", "value": {"intValue": %d}}],
			"startTimeUnixNano": "%d000000", "timeUnixNano": "%d000000", "asInt": %d}`, i, start, t, value))
	}
	r := httptest.NewRequest(http.MethodPost, "/api/v1/otlp/v1/metrics", strings.NewReader(`{"resourceMetrics": [{"scopeMetrics": [{"metrics": [
		{"name": "orders", "sum": {"aggregationTemporality": 2, "isMonotonic": true, "dataPoints": [`+strings.Join(points, ",")+`]}}]}]}]}`))
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	n.running().handler.ServeHTTP(w, r)
	require.Equal(m.t, http.StatusOK, w.Code, w.Body.String())
}
