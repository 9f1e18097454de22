package node

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/ingest/otlp"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// export is what a sender has counted in one interval. Times are in milliseconds.
type export struct{ born, start, end, events, total int64 }

// senders have counted events for three hours around a midnight. Each reports them as cumulative points and as deltas.
type senders struct {
	begin time.Time
	all   [][]export
}

const sendersRun = 3 * time.Hour

func newSenders(rng *rand.Rand) *senders {
	s := &senders{begin: time.Now().Add(-5 * 24 * time.Hour).Truncate(24 * time.Hour).Add(-time.Hour)}
	for i := range 4 {
		at := s.begin.UnixMilli() + rng.Int64N(15_000)
		e, idle := export{born: at - 86_400_000, end: at}, 0
		var own []export
		for e.end < s.begin.Add(sendersRun).UnixMilli() {
			e.start, e.end, e.events = e.end, e.end+14_995+rng.Int64N(11), 1+rng.Int64N(50)
			switch {
			case idle > 0:
				idle, e.events = idle-1, 0
			case i == 0: // One sender is steady.
			case rng.IntN(150) == 0:
				idle = rng.IntN(60)
			case rng.IntN(150) == 0:
				e.start += 1 + rng.Int64N(5000)
				e.born, e.total = e.start, 0
			}
			e.total += e.events
			own = append(own, e)
		}
		s.all = append(s.all, own)
	}
	return s
}

// request returns exports of a sender in OTLP's JSON. An idle sender has no deltas.
func (*senders) request(sender int, exports []export) string {
	var totals, deltas, signed, exponential, explicit []string
	for _, e := range exports {
		times := func(start int64) string {
			return fmt.Sprintf(`"startTimeUnixNano": "%d000000", "timeUnixNano": "%d000000"`, start, e.end)
		}
		if totals = append(totals, fmt.Sprintf(`{%s, "asInt": %d}`, times(e.born), e.total)); e.events == 0 {
			continue
		}
		deltas = append(deltas, fmt.Sprintf(`{%s, "asInt": %d}`, times(e.start), e.events))
		signed = append(signed, fmt.Sprintf(`{%s, "asInt": %d}`, times(e.start), -e.events))
		exponential = append(exponential, fmt.Sprintf(`{%s, "count": %[2]d, "sum": %[2]d, "scale": %d, "positive": {"offset": %d, "bucketCounts": [%[2]d]}}`,
			times(e.start), e.events, e.events%3, e.events%4))
		explicit = append(explicit, fmt.Sprintf(`{%s, "count": %[2]d, "sum": %[2]d, "explicitBounds": [2], "bucketCounts": [%[2]d, 0]}`, times(e.start), e.events))
	}
	metric := func(name, kind string, points []string, more string) string {
		return fmt.Sprintf(`{"name": %q, %q: {"dataPoints": [%s], "aggregationTemporality": %s}}`, name, kind, strings.Join(points, ","), more)
	}
	return fmt.Sprintf(`{"resourceMetrics": [{"resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "%d"}}]}, "scopeMetrics": [{"metrics": [%s]}]}]}`,
		sender, strings.Join([]string{
			metric("cumulative", "sum", totals, `2, "isMonotonic": true`), metric("deltas", "sum", deltas, `1, "isMonotonic": true`),
			metric("signed", "sum", signed, "1"), metric("exponential", "exponentialHistogram", exponential, "1"), metric("explicit", "histogram", explicit, "1"),
		}, ","))
}

func (p *process) post(t *testing.T, path, contentType string, body []byte) *httptest.ResponseRecorder {
	r, w := httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, bytes.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", contentType)
	p.handler.ServeHTTP(w, r)
	return w
}

// send sends all exports to random nodes, in a random order, and some of them twice.
func (s *senders) send(m *simulation, rng *rand.Rand) {
	var requests []string
	for i, own := range s.all {
		for part := range slices.Chunk(own, 37) {
			requests = append(requests, slices.Repeat([]string{s.request(i, part)}, 1+rng.IntN(4)/3)...)
		}
	}
	rng.Shuffle(len(requests), func(i, j int) { requests[i], requests[j] = requests[j], requests[i] })
	for _, body := range requests {
		w := m.nodes[rng.IntN(len(m.nodes))].running().post(m.t, otlp.Path, "application/json", []byte(body))
		require.Equal(m.t, http.StatusOK, w.Code, w.Body)
		require.NotContains(m.t, w.Body.String(), "rejectedDataPoints")
	}
}

// graph returns the values of a range query by job and time in milliseconds, and its annotations.
func (m *simulation) graph(expr string, from, to time.Time, step time.Duration, starts bool) (map[string]map[int64]float64, string) {
	m.t.Helper()
	var answer struct {
		Infos, Warnings []string
		Data            struct {
			Result []struct {
				Metric map[string]string
				Values [][2]any
			}
		}
	}
	path := fmt.Sprintf("/api/v1/query_range?query=%s&start=%d&end=%d&step=%g", url.QueryEscape(expr), from.Unix(), to.Unix(), step.Seconds())
	r, w := httptest.NewRequestWithContext(m.t.Context(), http.MethodGet, path, http.NoBody), httptest.NewRecorder()
	r.Header.Set("X-Prometheus-Use-Start-Timestamps", strconv.FormatBool(starts))
	m.nodes[len(m.nodes)-1].running().handler.ServeHTTP(w, r)
	require.Equal(m.t, http.StatusOK, w.Code, "%s: %s", expr, w.Body)
	require.NoError(m.t, json.Unmarshal(w.Body.Bytes(), &answer))
	all := map[string]map[int64]float64{}
	for _, r := range answer.Data.Result {
		require.NotContains(m.t, r.Metric, series.TemporalityLabel, expr)
		require.NotContains(m.t, all, r.Metric["job"], expr)
		all[r.Metric["job"]] = map[int64]float64{}
		for _, p := range r.Values {
			v, err := strconv.ParseFloat(p[1].(string), 64)
			require.NoError(m.t, err)
			all[r.Metric["job"]][int64(p[0].(float64))*1000] = v
		}
	}
	return all, strings.Join(append(answer.Infos, answer.Warnings...), "\n")
}

// verify compares increases and rates with the events. The function info leaves a query to Prometheus' engine.
func (s *senders) verify(m *simulation, downsampled bool) {
	m.t.Helper()
	const window, step = 30 * time.Minute, 10 * time.Minute
	from, to := s.begin.Add(step), s.begin.Add(sendersRun)
	expect := func(expr string, exact bool, of func(in []export, end int64) (float64, bool)) {
		m.t.Helper()
		got, notes := m.graph(expr, from, to, step, false)
		require.Equal(m.t, !exact, strings.Contains(notes, "downsampled"), "%s: %s", expr, notes)
		require.NotContains(m.t, notes, "reads deltas", expr)
		for i, own := range s.all {
			want := map[int64]float64{}
			for end := from.UnixMilli(); end <= to.UnixMilli(); end += step.Milliseconds() {
				in := slices.DeleteFunc(slices.Clone(own), func(e export) bool { return e.end <= end-window.Milliseconds() || e.end > end })
				if v, ok := of(in, end); ok {
					want[end] = v
				}
			}
			if require.Len(m.t, got[strconv.Itoa(i)], len(want), expr); exact {
				require.InDeltaMapValues(m.t, want, got[strconv.Itoa(i)], 1e-6, "%s of sender %d", expr, i)
			}
		}
	}
	count := func(in []export, _ int64) (sum float64, ok bool) {
		for _, e := range in {
			sum += float64(e.events)
		}
		return sum, sum > 0
	}
	last := func(in []export, _ int64) (float64, bool) {
		for _, e := range slices.Backward(in) {
			if e.events > 0 {
				return float64(e.events) * 1000 / float64(e.end-e.start), true
			}
		}
		return 0, false
	}
	for _, engine := range []string{"%s", "info(%s)", "sum by (job) (%s)"} {
		for _, expr := range []string{
			"increase(deltas_total[30m])", "rate(deltas_total[30m]) * 1800", "-increase(signed[30m])", "increase(explicit_count[30m])",
			"histogram_count(increase(exponential[30m]))", "histogram_sum(rate(exponential[30m])) * 1800",
		} {
			expect(fmt.Sprintf(engine, expr), true, count)
		}
		expect(fmt.Sprintf(engine, "irate(deltas_total[30m])"), !downsampled, last)
		expect(fmt.Sprintf(engine, "histogram_count(irate(exponential[30m]))"), !downsampled, last)
	}
	expect("increase(cumulative_total[30m])", true, func(in []export, end int64) (float64, bool) {
		var points promql.Series
		for _, e := range in {
			points.Floats = append(points.Floats, promql.FPoint{T: e.end, F: float64(e.total)})
		}
		arg := &parser.MatrixSelector{VectorSelector: &parser.VectorSelector{}, Range: window}
		v, _ := promql.FunctionCalls["increase"](nil, promql.Matrix{points}, parser.Expressions{arg}, &promql.EvalNodeHelper{Ts: end})
		return v[0].F, true
	})

	// With start timestamps, a counter that has not restarted is still exact. Others are estimates, and say so.
	plain, _ := m.graph("increase(cumulative_total[30m])", from, to, step, false)
	steady, notes := m.graph(`increase(cumulative_total{job="0"}[30m])`, from, to, step, true)
	require.Empty(m.t, notes)
	require.Equal(m.t, plain["0"], steady["0"])
	all, notes := m.graph("increase(cumulative_total[30m])", from.Add(window), to, step, true)
	require.Equal(m.t, downsampled, strings.Contains(notes, "estimates"), notes)
	require.NotContains(m.t, notes, "overlap")
	for job, values := range all {
		for at, v := range values {
			require.InDelta(m.t, plain[job][at], v, 0.05*plain[job][at]+60)
		}
	}

	// Ranges inside windows have no gaps, and together count every event once.
	for _, expr := range []string{`increase(deltas_total{job="0"}[1m])`, `info(increase(deltas_total{job="0"}[1m]))`, `histogram_count(increase(exponential{job="0"}[1m]))`} {
		got, notes := m.graph(expr, s.begin.Add(time.Minute), to.Add(5*time.Minute), time.Minute, false)
		require.Equal(m.t, downsampled, strings.Contains(notes, "estimates"), expr)
		require.GreaterOrEqual(m.t, len(got["0"]), int(sendersRun.Minutes()), expr)
		want, _ := count(s.all[0], 0)
		for _, v := range got["0"] {
			want -= v
		}
		require.InDelta(m.t, 0, want, 1e-6, expr)
	}
}

func (m *simulation) downsampleAll(parameters string) {
	for _, n := range m.nodes {
		w := n.running().do(m.t.Context(), http.MethodPost, "/api/v1/admin/storage/downsample"+parameters, nil)
		require.Less(m.t, w.Code, 300, w.Body)
	}
}

// restoring is a restore.Sink that imports into a cluster.
type restoring struct{ *simulation }

func (restoring) Flush() error { return nil }

func (r restoring) Add(s chunk.Series) error {
	var b bundle.Writer
	if err := b.Add(s); err != nil {
		return err
	}
	if w := r.nodes[0].running().post(r.t, bulk.Path, bulk.ContentType, b.Finish(nil)); w.Code != http.StatusOK {
		return fmt.Errorf("status %d: %s", w.Code, w.Body)
	}
	return nil
}

// sites returns clusters of so many nodes on one network, with a year of downsampled data.
func sites(t *testing.T, seed uint64, sizes ...int) (all []*simulation) {
	total := 0
	for _, n := range sizes {
		total += n
	}
	f := newFleet(t, seed, shape{nodes: total, factor: 3})
	nodes, join := f.nodes, f.nodes[0].cfg.Cluster.Join
	for i, size := range sizes {
		m := &simulation{fleet: &fleet{t: t, began: f.began, net: f.net, nodes: nodes[:size]}, seed: seed, ledger: newBooks()}
		for _, n := range m.nodes {
			c := &n.cfg.Cluster
			if c.Name, c.BootstrapExpect, c.Join = fmt.Sprint("site", i), size, join[:size]; size == 1 {
				c.BootstrapExpect, c.ReplicationFactor = 1, 1
			}
			require.NoError(t, n.cfg.Storage.Retention.Set("1d,5m:1y"))
			n.cfg.Features = []string{"promql-experimental-functions"}
		}
		m.configureAll("")
		all, nodes, join = append(all, m), nodes[size:], join[size:]
	}
	return all
}

func endAll(all []*simulation) {
	for _, m := range all {
		m.end()
		m.report()
	}
}

// The same events, as cumulative points and as deltas: on six nodes, and restored on one, both raw and downsampled.
func TestDeltasCountEveryEvent(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		all := sites(t, 1, 6, 1, 1)
		defer endAll(all)
		six, one, restored := all[0], all[1], all[2]
		six.configureAll(simBackupKey)
		source := shareBackupDisk(t, six.nodes...)
		for _, m := range all {
			m.startAll(m.nodes)
			require.True(t, m.settle("the first start"))
		}
		var last *senders
		for seed, m := range []*simulation{one, six} {
			rng := rand.New(rand.NewPCG(uint64(seed), 53))
			last = newSenders(rng)
			last.send(m, rng)
			last.verify(m, false)
			m.downsampleAll("")
			last.verify(m, true)
			last.send(m, rng) // Even now, a retry counts nothing twice.
			last.verify(m, true)
			m.downsampleAll("")
			last.verify(m, true)
		}
		six.backUpNow()
		clusters, err := source.Clusters(t.Context())
		require.NoError(t, err)
		b, _ := readBackup(t, clusters[0], math.MaxInt64, series.Always())
		for range 2 {
			p, err := b.Plan(t.Context(), restore.Selection{Span: series.Always()}, math.MinInt64)
			require.NoError(t, err)
			_, err = p.Run(t.Context(), restoring{restored}, func(int64) {})
			require.NoError(t, err)
			last.verify(restored, true)
		}
	})
}

// A standby gets deltas and start timestamps from days that are downsampled.
func TestStandbyGetsDownsampledDeltas(t *testing.T) {
	testenv.NoRace(t)
	simulateCatalog(t, func(t *testing.T) {
		all := sites(t, 2, 3, 1)
		defer endAll(all)
		m, standby := all[0], all[1]
		m.startReady()
		rng := rand.New(rand.NewPCG(2, 53))
		s := newSenders(rng)
		s.send(m, rng)
		m.downsampleAll("")
		s.verify(m, true)

		standby.follow(m)
		standby.startAll(standby.nodes)
		time.Sleep(10 * time.Minute)
		s.verify(standby, true)
	})
}
